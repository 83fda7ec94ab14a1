// @ts-check
// The user's identity, and logging in and out.

import { getToken, request, setToken } from "./api.js";
import { change } from "./view.js";

const RETRY_MS = 2000;

export const session = {
  /** @type {any} The API's Session, once loaded. */
  info: null,
  /** @type {import("./api.js").ApiError | null} */
  error: null,
  showsLogin: false,
  hasExpired: false,
};

/** Loads the session, and repeats until the broker responds. A token that the broker rejects is dropped. */
export async function loadSession() {
  try {
    const info = await request("GET", "session");
    if (info.principal === null && getToken()) dropExpiredToken();
    change(session, { info, error: null, showsLogin: info.loginRequired || session.showsLogin });
  } catch (error) {
    if (error.status === 401 && getToken()) {
      dropExpiredToken();
      return loadSession();
    }
    change(session, { error });
    setTimeout(loadSession, RETRY_MS);
  }
}

function dropExpiredToken() {
  session.hasExpired ||= getToken() !== null;
  setToken(null);
}

addEventListener("unauthorized", () => {
  if (session.showsLogin) return;
  dropExpiredToken();
  change(session, { showsLogin: true });
  loadSession();
});

/**
 * @param {string} username
 * @param {string} password
 */
export async function logInWithPassword(username, password) {
  await logInWithToken((await request("POST", "session", { body: { username, password } })).token);
}

/** @param {string} token */
export async function logInWithToken(token) {
  if (!/^[!-~]+$/.test(token)) throw new Error("A token has only printable ASCII characters. Paste the token alone.");
  setToken(token);
  try {
    const info = await request("GET", "session");
    if (info.principal === null) throw new Error("The broker rejected the token. Check its expiry, issuer and audience.");
    change(session, { info, showsLogin: false, hasExpired: false });
  } catch (error) {
    setToken(null);
    throw error;
  }
}

export async function logOut() {
  // The browser forgets the token even if the broker cannot be told.
  const ended = request("DELETE", "session").catch(() => {});
  setToken(null);
  change(session, { info: null, hasExpired: false });
  await ended;
  await loadSession();
}

/** @returns {boolean} Whether the listener serves only what /metrics shows. */
export function isRestricted() {
  return session.info?.restricted ?? false;
}
