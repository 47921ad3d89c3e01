// SPDX-License-Identifier: Apache-2.0

/** @import { Child } from "./types.js" */
import { byId, h, render } from "./dom.js";
import { errorText } from "./format.js";

const toastMs = 8000;

export function refreshNow() {
  dispatchEvent(new Event("refresh"));
}

/** @param {string} text @param {"good" | "bad"} tone */
export function toast(text, tone) {
  const note = h(`p.toast.${tone}`, {}, text);
  byId("toast").replaceChildren(note);
  setTimeout(() => note.remove(), toastMs);
}

/**
 * Returns a button that runs an action, reports its result and refreshes the page.
 * Like everything of the class "change", it is hidden from the read-only token.
 * The style "reveals" is for actions that a service refuses if it redacts anything.
 * @param {string} label
 * @param {() => Promise<string | undefined>} action returns a message, unless it was cancelled
 * @param {string} style
 */
export function button(label, action, style = "") {
  const element = h("button", { type: "button", class: `change ${style}` }, label);
  element.onclick = async () => {
    try {
      const result = await action();
      if (result) toast(result, "good");
    } catch (error) {
      toast(errorText(error), "bad");
    }
    refreshNow();
  };
  return element;
}

/**
 * Asks for confirmation in a modal dialog. If the action fails, the dialog keeps the user's input.
 * @param {string} title
 * @param {Child} content
 * @param {Element} submit the button that confirms
 * @param {(form: FormData) => Promise<string>} action
 * @param {string} dismiss the label of the other button
 * @returns {Promise<string | undefined>} the action's message, or undefined if the user cancels
 */
export function ask(title, content, submit, action, dismiss = "Go back") {
  // Some actions load data before they ask, so a double click can get here twice.
  if (document.querySelector("dialog[open]")) return Promise.resolve(undefined);
  const dialog = document.createElement("dialog");
  const form = document.createElement("form");
  const problem = h("p.bad", { role: "alert" });
  const cancel = h("button", { type: "button" }, dismiss);
  const actions = h("fieldset.actions", {}, cancel, submit);
  cancel.onclick = () => dialog.close();
  form.onsubmit = async (event) => {
    event.preventDefault();
    const focused = /** @type {HTMLElement | null} */ (document.activeElement);
    actions.toggleAttribute("disabled", true);
    try {
      dialog.close(await action(new FormData(form)));
    } catch (error) {
      render(problem, errorText(error));
    }
    actions.toggleAttribute("disabled", false);
    if (dialog.open) focused?.focus(); // a button loses the focus while it is disabled
  };
  render(form, [h("h2", {}, title), content, problem, actions]);
  dialog.ariaLabel = title;
  dialog.append(form);
  document.body.append(dialog);
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.oncancel = (event) => {
      if (actions.hasAttribute("disabled")) event.preventDefault(); // the action's result is still to come
    };
    dialog.onclose = () => {
      resolve(dialog.returnValue || undefined);
      dialog.remove();
    };
  });
}

/** Cancels the open dialog, unless its action's result is still to come. */
export function dismissDialog() {
  const dialog = document.querySelector("dialog");
  if (!dialog?.querySelector("fieldset[disabled]")) dialog?.close();
}

/** @param {string} title @param {Child} warning @param {() => Promise<string>} action */
export function askToDiscard(title, warning, action) {
  return ask(title, warning, h("button.danger", {}, "Discard message"), action, "Keep message");
}
