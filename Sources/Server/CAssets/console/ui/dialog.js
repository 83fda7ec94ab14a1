// @ts-check
// Modal forms, and the message that reports their result. The query parameter `dialog` names the open one.

import { h } from "../lib/dom.js";
import { reloadAll } from "../lib/resource.js";
import { param, route, setParams } from "../lib/router.js";
import { isRestricted } from "../lib/session.js";
import { change, keep } from "../lib/view.js";
import { submitter } from "./forms.js";
import { action, button, notice } from "./widgets.js";

/**
 * @typedef {import("../lib/dom.js").Content} Content
 * @typedef {import("../lib/dom.js").VNode} VNode
 */

const TOAST_MS = 6000;

/** @type {{tone: "good" | "danger", content: Content, timer: number}} */
const message = { tone: "good", content: null, timer: 0 };

/**
 * @param {Content} content
 * @param {"good" | "danger"} [tone]
 */
export function toast(content, tone = "good") {
  clearTimeout(message.timer);
  const timer = tone === "good" ? setTimeout(() => change(message, { content: null }), TOAST_MS) : 0;
  change(message, { tone, content, timer });
}

/** @returns {VNode} */
export function toastRegion() {
  const dismiss = button("Dismiss", () => change(message, { content: null }), { icon: "close", iconOnly: true, kind: "quiet small" });
  return h("div.toast", { "aria-live": "polite" }, message.content && notice(message.tone, message.content, dismiss));
}

/**
 * @param {string} id
 * @returns {boolean}
 */
export function isOpen(id) {
  return param("dialog") === id && !isRestricted();
}

/**
 * @param {string} id
 * @param {string} label
 * @param {Parameters<typeof action>[2]} [options]
 * @returns {VNode} A button that opens the dialog.
 */
export function opener(id, label, options) {
  return action(label, () => setParams({ dialog: id }), options);
}

function close() {
  setParams({ dialog: null, config: null });
}

/**
 * @param {object} options
 * @param {string} options.title
 * @param {string} options.confirm The label of the submit button.
 * @param {string} [options.dismiss] The label of the button that closes it.
 * @param {() => Promise<Content>} options.submit Returns the message of success, or null to stay open.
 * @param {boolean} [options.isDestructive]
 * @param {boolean} [options.isWide]
 * @param {boolean} [options.canSubmit]
 * @param {Content} [options.extra] A further button.
 * @param {...Content} content
 * @returns {VNode}
 */
export function dialog({ title, confirm, dismiss = "Cancel", submit, isDestructive, isWide, canSubmit = true, extra }, ...content) {
  const id = `dialog:${route.path}:${param("dialog")}`;
  const status = keep(id, () => ({
    isBusy: false,
    isClosed: false,
    /** @type {Error | null} */
    error: null,
    /** @type {HTMLDialogElement | null} */
    element: null,
    // Closing before the element is removed returns the focus to the button that opened it.
    stop() {
      this.isClosed = true;
      this.element?.close();
    },
  }));
  const onsubmit = submitter(status, async () => {
    if (!canSubmit) return;
    const result = await submit().catch((error) => {
      if (status.isClosed) toast(error.message, "danger");
      throw error;
    });
    if (result === null) return;
    if (!status.isClosed) close();
    toast(result);
    reloadAll();
  });
  const ref = (element) => {
    if (status.element !== element) element.showModal();
    status.element = element;
  };
  const onclose = () => status.isClosed || close();
  return h("dialog", { key: id, class: isWide && "wide", "aria-labelledby": "dialog-title", ref, onclose },
    h("form", { onsubmit },
      h("h2", { id: "dialog-title" }, title),
      h("div.dialog-body", null, content),
      status.error && notice("danger", status.error.message),
      h("footer", null,
        h("div.row.grow", null, extra),
        button(dismiss, close),
        button(confirm, null, { kind: isDestructive ? "destructive" : "primary", disabled: status.isBusy || !canSubmit }))));
}
