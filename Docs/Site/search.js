// The search reads "-" as an operator or a space. Make a query such as "--max-failures" one plain word.
const asWords = (query) => query.replace(/(^|\s)-+/g, "$1").replaceAll("-", "\\-");

const postToWorker = Worker.prototype.postMessage;
Worker.prototype.postMessage = function (message) {
  postToWorker.call(this, typeof message.data === "string" ? { ...message, data: asWords(message.data) } : message);
};
