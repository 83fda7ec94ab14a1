// @ts-check
// Requests to the HTTP API, and the bearer token that they carry.

import { parseExactly } from "./json.js";

// Brokers behind one proxy share an origin, but each issues its own tokens.
const TOKEN_KEY = `needletail.token:${location.pathname}`;
const READ_TIMEOUT_MS = 15_000;
const WRITE_TIMEOUT_MS = 60_000;

/** @type {string | null} */
let unstoredToken = null;

export class ApiError extends Error {
  /**
   * @param {number} status 0 if there was no response.
   * @param {string} code
   * @param {string} message
   * @param {any} [body] Of the response. It has the report of a request that was done in part.
   */
  constructor(status, code, message, body = null) {
    super(message);
    this.status = status;
    this.code = code;
    this.body = body;
  }
}

/** @returns {string | null} */
export function getToken() {
  try {
    return unstoredToken ?? localStorage.getItem(TOKEN_KEY);
  } catch {
    return null;
  }
}

/** @param {string | null} token */
export function setToken(token) {
  try {
    unstoredToken = null;
    if (token === null) localStorage.removeItem(TOKEN_KEY);
    else localStorage.setItem(TOKEN_KEY, token);
  } catch {
    unstoredToken = token;
  }
}

/**
 * @param {string} [method]
 * @returns {ApiError}
 */
export function noResponse(method = "GET") {
  const remedy = method === "GET"
    ? "Check that it is running, or open another broker's console."
    : "The change may have been made; check before you repeat it.";
  return new ApiError(0, "NO_RESPONSE", `The broker does not respond. ${remedy}`);
}

/**
 * Sends a request. A 401 outside the login raises the window event "unauthorized".
 * @param {string} method
 * @param {string} url Relative to the API's root.
 * @param {{body?: unknown, signal?: AbortSignal, headers?: Record<string, string>}} options
 * @returns {Promise<Response>} A successful response, with its body unread.
 */
export async function send(method, url, { body, signal, headers = {} } = {}) {
  const token = getToken();
  const response = await fetch(`api/v1/${url}`, {
    method,
    signal,
    cache: "no-store",
    body: body === undefined ? undefined : JSON.stringify(body),
    headers: {
      "X-Requested-With": "needletail-console",
      ...(token && { Authorization: `Bearer ${token}` }),
      ...(body !== undefined && { "Content-Type": "application/json" }),
      ...headers,
    },
  }).catch(() => Promise.reject(noResponse(method)));
  if (response.ok) return response;

  if (response.status === 401 && url !== "session" && token === getToken()) dispatchEvent(new Event("unauthorized"));
  const report = await response.text().then(parseExactly).catch(() => null);
  const problem = report?.error;
  const fallback = `The request failed with HTTP status ${response.status}. Check the broker and any proxy before it.`;
  throw new ApiError(response.status, problem?.code ?? `HTTP_${response.status}`, problem?.message ?? fallback, report);
}

/**
 * @param {string} method
 * @param {string} url Relative to the API's root.
 * @param {{body?: unknown, signal?: AbortSignal}} options
 * @returns {Promise<any>} The decoded response.
 */
export async function request(method, url, { body, signal } = {}) {
  const controller = new AbortController();
  const abort = () => controller.abort();
  const timer = setTimeout(abort, method === "GET" ? READ_TIMEOUT_MS : WRITE_TIMEOUT_MS);
  signal?.addEventListener("abort", abort);
  try {
    const response = await send(method, url, { body, signal: controller.signal });
    return response.status === 204 ? null : await response.text().then(parseExactly).catch(() => Promise.reject(noResponse(method)));
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener("abort", abort);
  }
}

/**
 * @param {string} topic
 * @param {string} [suffix]
 * @returns {string}
 */
export function topicUrl(topic, suffix = "") {
  return `topics/${encodeURIComponent(topic)}${suffix}`;
}

/**
 * The id is in the query, because browsers and proxies rewrite slashes and dots in a path.
 * @param {string} group
 * @param {string} [suffix]
 * @returns {string}
 */
export function groupUrl(group, suffix = "") {
  return `groups/-${suffix}?id=${encodeURIComponent(group)}`;
}

/** @type {typeof groupUrl} */
export function queueUrl(group, suffix = "") {
  return groupUrl(group, suffix).replace(/^groups/, "queues");
}
