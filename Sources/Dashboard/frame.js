// Decides when the page is drawn: after any change, and at most once a frame.

let draw = () => {};
let isScheduled = false;

/**
 * Sets the function that draws the page.
 * @param {() => void} action
 */
export function onRedraw(action) {
  draw = action;
}

/** Asks for the page to be drawn. A hidden tab is not drawn. */
export function redraw() {
  if (isScheduled) return;
  isScheduled = true;
  requestAnimationFrame(() => {
    isScheduled = false;
    draw();
  });
}
