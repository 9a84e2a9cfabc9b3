// Sends the keys and the size of the terminal. xctl emulates its screen.

/** @typedef {{keys: string} | {size: {rows: number, columns: number}} | {scroll: number}} TerminalInput */

/** @type {Record<string, string>} */
const KEYS = {
  Enter: "\r",
  Backspace: "\x7f",
  Tab: "\t",
  Escape: "\x1b",
  Delete: "\x1b[3~",
  PageUp: "\x1b[5~",
  PageDown: "\x1b[6~",
};
/** @type {Record<string, string>} */
const CURSOR_KEYS = { ArrowUp: "A", ArrowDown: "B", ArrowRight: "C", ArrowLeft: "D", Home: "H", End: "F" };

/**
 * The control sequence of a key. Keys that type text and the browser's shortcuts have none.
 * @param {KeyboardEvent} event
 * @param {boolean} isApplicationCursor
 * @returns {string | undefined}
 */
function sequence({ key, ctrlKey, shiftKey, altKey, isComposing }, isApplicationCursor) {
  if (isComposing || (shiftKey && (key === "Tab" || ctrlKey))) return undefined;
  if (ctrlKey && !altKey && /^[a-uw-z[\\\]]$/.test(key)) return String.fromCharCode(key.charCodeAt(0) & 31);
  return key in CURSOR_KEYS ? `\x1b${isApplicationCursor ? "O" : "["}${CURSOR_KEYS[key]}` : KEYS[key];
}

/**
 * Connects a terminal that has just started. Its field has the size of one cell.
 * @param {(input: TerminalInput) => void} send
 * @returns {void}
 */
export function connectTerminal(send) {
  const field = document.querySelector(".terminal textarea");
  const screen = document.querySelector(".terminal pre");
  if (!(field instanceof HTMLTextAreaElement && screen instanceof HTMLElement) || field.onkeydown) return;
  /** @type {() => void} */
  const sendText = () => {
    send({ keys: field.value });
    field.value = "";
  };
  field.onkeydown = (event) => {
    const keys = sequence(event, "applicationCursor" in field.dataset);
    if (!keys) return;
    event.preventDefault();
    send({ keys });
  };
  field.oninput = (event) => (event instanceof InputEvent && event.isComposing) || sendText();
  field.addEventListener("compositionend", sendText);
  field.onpaste = (event) => {
    event.preventDefault();
    const text = (event.clipboardData?.getData("text") ?? "").replaceAll("\x1b", "").replace(/\r?\n/g, "\r");
    send({ keys: "bracketedPaste" in field.dataset ? `\x1b[200~${text}\x1b[201~` : text });
  };
  screen.onclick = () => getSelection()?.isCollapsed && field.focus();
  screen.onwheel = (event) => {
    event.preventDefault();
    send({ scroll: -3 * Math.sign(event.deltaY) });
  };
  new ResizeObserver(() => {
    const cell = field.getBoundingClientRect();
    if (!cell.width) return;
    const rows = Math.floor(screen.clientHeight / cell.height);
    const columns = Math.floor(screen.clientWidth / cell.width);
    send({ size: { rows, columns } });
  }).observe(screen);
  field.focus();
}
