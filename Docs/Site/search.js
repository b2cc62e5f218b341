// The search reads "-" as "without", and rejects "--". For an option, require each of its words: "+max +failures".
const asWords = (query) => query.replace(/\S*-\S*/g, (option) => option.replace(/-*([^-]+)-*/g, " +$1")).trim();

const postToWorker = Worker.prototype.postMessage;
Worker.prototype.postMessage = function (message) {
  postToWorker.call(this, typeof message.data === "string" ? { ...message, data: asWords(message.data) } : message);
};
