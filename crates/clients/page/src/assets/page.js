// Shows what xctl renders for the present URL, and sends it the forms.

import { morphChildren } from "./morph.js";
import { connectTerminal } from "./terminal.js";

const REFUSED = 1008;
const RETRY_MS = 1000;
const TYPING_PAUSE_MS = 120;

const page = /** @type {HTMLElement} */ (document.getElementById("page"));
const trouble = /** @type {HTMLElement} */ (document.getElementById("trouble"));
/** @type {WebSocket | undefined} */
let socket;
/** The timer that connects again, after a lost connection or a pause in typing. */
let timer = 0;
/**
 * The connection that has rendered the page, and its URL.
 * Forms go only to this one, so that a form of one view never acts on the next.
 * @type {{socket?: WebSocket, url?: string}}
 */
let shown = {};
/** @type {HTMLFormElement | undefined} */
let askingForm;

/** @returns {void} */
function connect() {
  clearTimeout(timer);
  socket?.close();
  const own = new WebSocket(`ws://${location.host}/live`);
  const url = location.pathname + location.search;
  socket = own;
  own.onopen = () => own.send(JSON.stringify({ key: localStorage.getItem("key") ?? "", url }));
  own.onmessage = ({ data }) => {
    shown = { socket: own, url };
    show(data);
  };
  own.onclose = ({ code }) => {
    if (own !== socket) return;
    trouble.textContent =
      code === REFUSED
        ? "Open the last link that xctl ui has printed. Each works once."
        : "xctl ui does not answer, so this picture is out of date.";
    if (code !== REFUSED) timer = setTimeout(connect, RETRY_MS);
  };
}

/**
 * @param {object} message
 * @returns {void}
 */
function send(message) {
  if (shown.socket?.readyState === WebSocket.OPEN) shown.socket.send(JSON.stringify(message));
}

/**
 * @param {string} html
 * @returns {void}
 */
function show(html) {
  const wanted = new DOMParser().parseFromString(html, "text/html").body;
  const before = page.querySelector("main");
  const dialog = page.querySelector("dialog");
  if (dialog && !wanted.querySelector("dialog")) {
    // Close the dialog before it is removed, so that the browser restores the focus.
    dialog.close();
    if (wanted.querySelector(".notices .good")) askingForm?.reset();
  }
  morphChildren(page, wanted);
  trouble.textContent = "";
  document.title = `${page.querySelector("h1")?.textContent ?? "…"} · Xebec`;
  const main = page.querySelector("main");
  if (main !== before && !document.activeElement?.closest("header form")) {
    page.querySelector("header")?.querySelectorAll("form")[1]?.reset();
    main?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }
  if (!dialog) page.querySelector("dialog")?.showModal();
  connectTerminal((input) => send({ action: "terminal", input }));
}

/** @returns {boolean} */
function hasUnsavedText() {
  return [...page.querySelectorAll("textarea")].some((field) => field.value !== field.defaultValue);
}

/** @returns {boolean} */
function mayLeave() {
  return !hasUnsavedText() || confirm("Leave without saving your changes?");
}

/**
 * @param {URL} url
 * @param {boolean} isRefinement Whether it replaces the present view in the browser's history.
 * @returns {void}
 */
function navigate(url, isRefinement) {
  if (!mayLeave()) return;
  history[isRefinement ? "replaceState" : "pushState"](null, "", url);
  connect();
}

/**
 * @param {HTMLFormElement} form
 * @returns {void}
 */
function submit(form) {
  const fields = new FormData(form);
  if (form.dataset.url === undefined) {
    if (!form.closest("dialog")) askingForm = form;
    send({ action: form.dataset.action, ...Object.fromEntries(fields) });
    return;
  }
  const url = new URL(form.dataset.url, location.href);
  for (const [name, value] of fields) url.searchParams.set(name, String(value));
  navigate(url, fields.has("q") && url.pathname === location.pathname);
}

/**
 * Moves the focus to a neighbouring link or button of the view.
 * @param {number} step
 * @returns {void}
 */
function moveFocus(step) {
  const stops = [...page.querySelectorAll("main :is(a[href], button):not([tabindex])")];
  const next = stops[stops.indexOf(document.activeElement ?? page) + step];
  if (next instanceof HTMLElement) next.focus();
}

/**
 * @param {KeyboardEvent} event
 * @returns {void}
 */
function useShortcut(event) {
  const { key, target } = event;
  if (event.ctrlKey || event.metaKey || event.altKey || !(target instanceof HTMLElement) || target.closest("dialog"))
    return;
  if (target.matches("input, select, textarea")) {
    if (target.matches("[type=search]") && key === "ArrowDown") moveFocus(1);
    if (key === "Escape" && !event.defaultPrevented) page.querySelector("main")?.focus();
    return;
  }
  if (key === "j" || key === "k") moveFocus(key === "j" ? 1 : -1);
  const control = page.querySelector(`[data-shortcut="${CSS.escape(key)}"]`);
  if (!(control instanceof HTMLElement)) return;
  event.preventDefault();
  if (control.matches("a")) control.click();
  else control.focus();
}

/**
 * @param {MouseEvent} event
 * @returns {void}
 */
function useClick(event) {
  const control = event.target instanceof Element ? event.target.closest("a[href], .theme") : null;
  if (control?.matches(".theme")) {
    localStorage.setItem("inverted", String(document.documentElement.classList.toggle("inverted")));
  } else if (control instanceof HTMLAnchorElement && !(event.ctrlKey || event.metaKey || event.shiftKey)) {
    event.preventDefault();
    navigate(new URL(control.href), false);
  }
}

/**
 * Exchanges the token of a new link for the key, and connects.
 * @returns {Promise<void>}
 */
async function enter() {
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (token) {
    history.replaceState(null, "", location.pathname + location.search);
    const response = await fetch("/key", { method: "POST", body: token });
    if (response.ok) localStorage.setItem("key", await response.text());
  }
  connect();
}

addEventListener("click", useClick);
addEventListener("keydown", useShortcut);
addEventListener("popstate", () => (mayLeave() ? enter() : history.pushState(null, "", shown.url)));
addEventListener("beforeunload", (event) => hasUnsavedText() && event.preventDefault());
page.addEventListener("cancel", () => send({ action: "dismiss" }), true);
page.addEventListener("submit", (event) => {
  event.preventDefault();
  if (event.target instanceof HTMLFormElement) submit(event.target);
});
page.addEventListener("input", ({ target }) => {
  const form = target instanceof Element && target.matches("select, [type=search]") && target.closest("form");
  if (!form) return;
  clearTimeout(timer);
  timer = setTimeout(() => submit(form), TYPING_PAUSE_MS);
});
document.documentElement.classList.toggle("inverted", localStorage.getItem("inverted") === "true");
await enter();
