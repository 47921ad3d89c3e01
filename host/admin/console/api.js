// SPDX-License-Identifier: Apache-2.0

/** @import { Details, Routes } from "./types.js" */

const tokenKey = `longshore-token:${location.pathname}`;
/** Unlike a relative URL, this has no user and password from the address bar, which fetch would refuse. */
const apiURL = new URL("api/v1/", location.origin + location.pathname);
const readTimeoutMs = 20_000;

let reads = new AbortController();

export class ApiError extends Error {
  /** @param {number} status 0 if there was no response @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** Keeps the token until the tab is closed. @param {string} token */
export function setToken(token) {
  // fetch throws on other characters, where the server would reject the token properly.
  sessionStorage.setItem(tokenKey, token.trim().replace(/[^!-~]/g, "?"));
}

export function getToken() {
  return sessionStorage.getItem(tokenKey) ?? "";
}

/** Frees the connections of a page that the user has left. A browser has only six, and a journal can hang them all. */
export function abortReads() {
  reads.abort();
  reads = new AbortController();
}

function readSignal() {
  return AbortSignal.any([reads.signal, AbortSignal.timeout(readTimeoutMs)]);
}

/** @param {string} path @param {RequestInit} init */
async function request(path, init) {
  // Authorization is left to a proxy's login. The token is never empty, because a proxy may drop such a header.
  const headers = { "Longshore-Token": getToken() || "none", "Content-Type": "application/json" };
  const response = await fetch(apiURL + path, { ...init, headers }).catch(() => {
    throw new ApiError(0, "The service does not answer. This page may be out of date.");
  });
  if (response.ok) return response;
  const body = await response.json().catch(() => ({}));
  // A wrong token gets 403 with this header, because 401 would make the browser forget a proxy's password.
  const status = response.headers.has("WWW-Authenticate") ? 401 : response.status;
  throw new ApiError(status, body.error ?? `The service answered with HTTP ${response.status}.`);
}

/**
 * @template {keyof Routes} Path
 * @param {Path} path
 * @param {Record<string, string> | string[][]} params
 * @returns {Promise<Routes[Path]>}
 */
export async function get(path, params = {}, signal = readSignal()) {
  return (await request(`${path}?${new URLSearchParams(params)}`, { signal })).json();
}

/**
 * @template {keyof Details} Path
 * @param {Path} path
 * @param {string} [id]
 * @returns {Promise<Details[Path] | undefined>} undefined if it is not stored
 */
export async function getOne(path, id) {
  if (!id) return undefined;
  const separator = path === "scheduled" ? "/show?id=" : "/";
  try {
    return await (await request(path + separator + encodeURIComponent(id), { signal: readSignal() })).json();
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return undefined;
    throw error;
  }
}

/** @param {string} path @param {object} body a file, or else sent as JSON @returns {Promise<Record<string, unknown>>} */
export async function post(path, body = {}) {
  return (await request(path, { method: "POST", body: body instanceof File ? body : JSON.stringify(body) })).json();
}

/** Saves the response to a POST request as a file. @param {string} path @param {object} body @param {string} name */
export async function download(path, body, name) {
  const response = await request(path, { method: "POST", body: JSON.stringify(body) });
  const href = URL.createObjectURL(await response.blob());
  Object.assign(document.createElement("a"), { href, download: name }).click();
  URL.revokeObjectURL(href);
}
