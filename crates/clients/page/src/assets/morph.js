// Updates the page in place to a new rendering. Nodes that stay keep their focus, their scrolling and what was typed.

/**
 * The key by which a shown node is matched with one of the new rendering.
 * @param {Node} node
 * @returns {string}
 */
function identity(node) {
  return `${node.nodeName} ${node instanceof Element ? node.getAttribute("data-key") : ""}`;
}

/**
 * @param {Element} shown
 * @param {Element} wanted
 * @returns {void}
 */
export function morphChildren(shown, wanted) {
  const unused = Map.groupBy([...shown.childNodes].reverse(), identity);
  const children = [...wanted.childNodes].map((node) => {
    const old = unused.get(identity(node))?.pop();
    if (old && !old.isEqualNode(node)) morph(old, node);
    return old ?? node;
  });
  for (const node of [...unused.values()].flat()) node.remove();
  let next = shown.firstChild;
  for (const child of children) {
    if (child === next) next = next.nextSibling;
    else shown.insertBefore(child, next);
  }
}

/**
 * @param {Node} shown
 * @param {Node} wanted
 * @returns {void}
 */
function morph(shown, wanted) {
  if (shown instanceof Element && wanted instanceof Element) {
    for (const name of shown.getAttributeNames()) {
      if (name !== "open" && !wanted.hasAttribute(name)) shown.removeAttribute(name);
    }
    for (const { name, value } of wanted.attributes) {
      if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
    }
    morphChildren(shown, wanted);
  } else if (shown instanceof Text && wanted instanceof Text) {
    // Append to text that has only grown, so that the user's selection in a log survives.
    if (wanted.data.startsWith(shown.data)) shown.appendData(wanted.data.slice(shown.length));
    else shown.data = wanted.data;
  }
}
