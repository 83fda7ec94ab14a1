// @ts-check
// What comes before the console: the connection, the login form, and the notice of a controller-only node.

import { h } from "../lib/dom.js";
import { logInWithPassword, logInWithToken, session } from "../lib/session.js";
import { change, keep } from "../lib/view.js";
import { field, input, submitter } from "../ui/forms.js";
import { brand, themeButton } from "../ui/shell.js";
import { emptyState, loadingState } from "../ui/states.js";
import { button, notice, segmented } from "../ui/widgets.js";

/** @type {[string, string][]} */
const METHODS = [["password", "Password"], ["token", "OAuth token"]];

function loginForm({ methods, loginRequired, nodeId }) {
  const offered = METHODS.filter(([method]) => methods.includes(method));
  if (!offered.length) {
    const remedy = methods.includes("certificate")
      ? "Install a client certificate that the broker trusts in this browser, and reload the page."
      : "The broker has no login method. Enable PLAIN, SCRAM or OAUTHBEARER on a client listener.";
    return emptyState("Authentication is required", remedy, "lock");
  }
  const form = keep("login", () => ({
    method: offered[0][0], username: "", password: "", token: "", isBusy: false, isFocused: false,
    error: /** @type {Error | null} */ (null),
  }));
  const usesPassword = form.method === "password";
  const onsubmit = submitter(form, () =>
    usesPassword ? logInWithPassword(form.username, form.password) : logInWithToken(form.token.trim()));
  const ref = (element) => {
    if (!form.isFocused) element.querySelector("input").focus();
    form.isFocused = true;
  };
  return h("form.stack", { onsubmit, ref },
    h("div", null, h("h1", null, "Log in"), h("p.muted", null, `Use your Kafka credentials for broker ${nodeId}.`)),
    session.hasExpired && notice("info", "Your session has ended. Log in again to continue."),
    offered.length > 1 && segmented("Login method", offered, form.method, (method) => change(form, { method, error: null })),
    usesPassword && field("User name", input(form, "username", { required: true, autocomplete: "username" })),
    usesPassword && field("Password", input(form, "password", { required: true, type: "password", autocomplete: "current-password" })),
    !usesPassword && field("Access token", input(form, "token", { required: true, type: "password" }), "A signed token from your identity provider."),
    form.error && notice("danger", form.error.message),
    button("Log in", null, { kind: "primary", disabled: form.isBusy }),
    !loginRequired && button("Continue without logging in", () => change(session, { showsLogin: false }), { kind: "quiet" }));
}

function content() {
  const { info, error } = session;
  if (!info) return error ? emptyState("Cannot reach the broker", error.message, "danger") : loadingState();
  if (!info.isController) return loginForm(info);
  return emptyState(`Node ${info.nodeId} is a controller-only node`, "Open the console on the HTTP port of a broker.", "brokers");
}

/** @returns {import("../lib/dom.js").VNode} */
export function entryPage() {
  if (!session.info && !session.error) return loadingState();
  return h("main.entry", { key: "entry" },
    h("div.row", null, brand(), h("span.grow"), themeButton()),
    h("div.card", null, content()));
}
