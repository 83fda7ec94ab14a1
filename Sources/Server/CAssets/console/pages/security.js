// @ts-check
// Users, ACLs and quotas.

import { h } from "../lib/dom.js";
import { count } from "../lib/format.js";
import { setParams } from "../lib/router.js";
import { keep } from "../lib/view.js";
import { isOpen, opener } from "../ui/dialog.js";
import { pagedList } from "../ui/table.js";
import { action, badge, muted, name, notice, pageHeader } from "../ui/widgets.js";
import {
  ACL_COLUMNS, QUOTA_COLUMNS, addAclDialog, deleteAclDialog, deleteQuotaDialog, deleteUserDialog, passwordDialog, quotaDialog,
} from "./security-dialogs.js";

/** @typedef {import("../lib/dom.js").Content} Content */

const CREATE = { icon: "plus", kind: "primary" };

/**
 * A dialog keeps the row as it was when its button was pressed, even if the list reloads.
 * @param {string} list
 * @param {[icon: string, label: string, dialog: (row: any) => Content][]} actions
 * @returns {{column: import("../ui/table.js").Column, dialog: Content}}
 */
function rowActions(list, actions) {
  const selected = keep(`selected:${list}`, () => ({ row: null }));
  const buttons = (row) => actions.map(([icon, label]) => action(label, () => {
    selected.row = row;
    setParams({ dialog: icon });
  }, { icon, iconOnly: true, kind: "quiet small" }));
  return {
    column: ["Actions", buttons, "number"],
    dialog: selected.row && actions.map(([icon, , dialog]) => isOpen(icon) && dialog(selected.row)),
  };
}

/** @returns {Content} */
export function usersPage() {
  const actions = rowActions("users", [["edit", "Change password", passwordDialog], ["trash", "Delete user", deleteUserDialog]]);
  const credential = ({ mechanism, iterations }) => h("div", null, badge(mechanism), " ", muted(`${count(iterations)} iterations`));
  return [
    pageHeader({ title: "Users", subtitle: "Users with SCRAM credentials.", actions: opener("create", "Create user", CREATE) }),
    pagedList({
      label: "Users",
      url: "users",
      intervalMs: 5000,
      search: "Filter users",
      columns: [
        ["Name", (user) => h("span.strong", null, name(user.name)), "third"],
        ["Credentials", (user) => h("div.row.spacious", null, user.credentials.map(credential))],
        actions.column,
      ],
      key: (user) => user.name,
      empty: ["No SCRAM users", "Users of PLAIN, OAuth and client certificates are not stored in the cluster."],
    }),
    isOpen("create") && passwordDialog(),
    actions.dialog,
  ];
}

/** @returns {Content} */
export function aclsPage() {
  const actions = rowActions("acls", [["trash", "Delete ACL", deleteAclDialog]]);
  return [
    pageHeader({ title: "ACLs", subtitle: "A denial overrides any permission.", actions: opener("create", "Add ACL", CREATE) }),
    pagedList({
      label: "ACLs",
      url: "acls",
      intervalMs: 5000,
      search: "Filter ACLs",
      note: ({ enforced }) => !enforced && notice("warning", [
        "ACLs are not enforced, because the broker has no authorizer. Set ", h("code", null, "authorizer.class.name"), " to enforce them.",
      ]),
      columns: [...ACL_COLUMNS, actions.column],
      key: (acl) => JSON.stringify(acl),
      empty: ["No ACLs", "An ACL allows or denies a principal an operation on a resource."],
    }),
    isOpen("create") && addAclDialog(),
    actions.dialog,
  ];
}

/** @returns {Content} */
export function quotasPage() {
  const actions = rowActions("quotas", [["edit", "Edit quota", quotaDialog], ["trash", "Delete quota", deleteQuotaDialog]]);
  return [
    pageHeader({ title: "Quotas", subtitle: "Limits apply on each broker separately.", actions: opener("create", "Set quota", CREATE) }),
    pagedList({
      label: "Quotas",
      url: "quotas",
      intervalMs: 5000,
      search: "Filter quotas",
      columns: [...QUOTA_COLUMNS, actions.column],
      key: (quota) => JSON.stringify(quota.entity),
      empty: ["No quotas", "Clients are not throttled."],
    }),
    isOpen("create") && quotaDialog(),
    actions.dialog,
  ];
}
