// SPDX-License-Identifier: Apache-2.0

/** @import { Letter, Routes } from "./types.js" */

const tokenKey = `longshore-token:${location.pathname}`;
const readTimeoutMs = 20_000;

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

/** @param {string} path @param {RequestInit} init */
async function request(path, init = { signal: AbortSignal.timeout(readTimeoutMs) }) {
  const headers = { Authorization: `Bearer ${getToken()}`, "Content-Type": "application/json" };
  const response = await fetch(`api/v1/${path}`, { ...init, headers }).catch(() => {
    throw new ApiError(0, "The service does not answer. This page may be out of date.");
  });
  if (response.ok) return response.json();
  const body = await response.json().catch(() => ({}));
  throw new ApiError(response.status, body.error ?? `The service answered with HTTP ${response.status}.`);
}

/**
 * @template {keyof Routes} Path
 * @param {Path} path
 * @param {Record<string, string>} params
 * @returns {Promise<Routes[Path]>}
 */
export function get(path, params = {}) {
  return request(`${path}?${new URLSearchParams(params)}`);
}

/** @param {string} id @returns {Promise<Letter | undefined>} undefined if it is not stored */
export async function getLetter(id) {
  try {
    return await request(`dead-letters/${encodeURIComponent(id)}`);
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return undefined;
    throw error;
  }
}

/** @param {string} path @param {object} body @returns {Promise<Record<string, unknown>>} */
export function post(path, body = {}) {
  return request(path, { method: "POST", body: JSON.stringify(body) });
}
