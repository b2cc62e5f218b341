// The search reads a leading "-" as "without", and rejects "--". Drop them, so that a search for an option finds it.
const postToWorker = Worker.prototype.postMessage;
Worker.prototype.postMessage = function (message) {
  const isQuery = typeof message.data === "string";
  postToWorker.call(this, isQuery ? { ...message, data: message.data.replace(/(^|\s)-+/g, "$1") } : message);
};
