// SPDX-License-Identifier: Apache-2.0

/** @import { Child } from "./types.js" */
import { byId, h, render } from "./dom.js";
import { errorText } from "./format.js";

const toastMs = 8000;

/** @param {string} text @param {"good" | "bad"} tone */
function toast(text, tone) {
  const note = h(`p.toast.${tone}`, {}, text);
  byId("toast").replaceChildren(note);
  setTimeout(() => note.remove(), toastMs);
}

/**
 * Returns a button that runs an action, reports its result and refreshes the page.
 * @param {string} label
 * @param {() => Promise<string | undefined>} action returns a message, unless it was cancelled
 * @param {string} style
 */
export function button(label, action, style = "") {
  const element = h("button", { type: "button", class: style }, label);
  element.onclick = async () => {
    try {
      const result = await action();
      if (result) toast(result, "good");
    } catch (error) {
      toast(errorText(error), "bad");
    }
    dispatchEvent(new Event("refresh"));
  };
  return element;
}

/**
 * Asks for confirmation in a modal dialog.
 * @param {string} title
 * @param {Child} content
 * @param {Element} submit the button that confirms
 * @returns {Promise<FormData | undefined>} undefined if the user cancels
 */
export function ask(title, content, submit) {
  const dialog = document.createElement("dialog");
  const form = document.createElement("form");
  const cancel = h("button", { type: "button" }, "Cancel");
  cancel.onclick = () => dialog.close();
  submit.setAttribute("value", "confirmed");
  form.method = "dialog";
  render(form, [h("h2", {}, title), content, h("div.actions", {}, cancel, submit)]);
  dialog.ariaLabel = title;
  dialog.append(form);
  document.body.append(dialog);
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.onclose = () => {
      resolve(dialog.returnValue === "confirmed" ? new FormData(form) : undefined);
      dialog.remove();
    };
  });
}
