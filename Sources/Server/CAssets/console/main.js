// @ts-check
// Starts the console, and chooses the page for the route.

import { h } from "./lib/dom.js";
import { load } from "./lib/resource.js";
import { route } from "./lib/router.js";
import { isRestricted, loadSession, session } from "./lib/session.js";
import { visible } from "./lib/text.js";
import { mount, redraw } from "./lib/view.js";
import { brokerPage, brokersPage } from "./pages/brokers.js";
import { clientsPage } from "./pages/clients.js";
import { groupPage } from "./pages/group.js";
import { groupsPage } from "./pages/groups.js";
import { healingPage } from "./pages/healing.js";
import { entryPage } from "./pages/login.js";
import { reassignmentsPage, transactionsPage } from "./pages/operations.js";
import { overviewPage } from "./pages/overview.js";
import { queuePage, queuesPage } from "./pages/queues.js";
import { subjectPage, subjectsPage } from "./pages/schemas.js";
import { aclsPage, quotasPage, usersPage } from "./pages/security.js";
import { topicPage } from "./pages/topic.js";
import { topicsPage } from "./pages/topics.js";
import { znodesPage } from "./pages/znodes.js";
import { shell } from "./ui/shell.js";
import { notFoundState, restrictedState } from "./ui/states.js";

/**
 * @typedef {import("./lib/dom.js").Content} Content
 * @typedef {import("./lib/resource.js").Resource} Resource
 * @typedef {import("./ui/shell.js").Section & {page: (cluster: Resource) => Content,
 *   detail?: (id: string, cluster: Resource) => Content}} Section
 */

/** @type {Section[]} */
const SECTIONS = [
  { id: "overview", label: "Overview", page: overviewPage, isMetrics: true },
  { id: "topics", label: "Topics", page: topicsPage, detail: topicPage, isMetrics: true },
  { id: "groups", label: "Consumer groups", page: groupsPage, detail: groupPage, isMetrics: true },
  { id: "queues", label: "Task queues", page: queuesPage, detail: queuePage },
  { id: "schemas", label: "Schemas", page: subjectsPage, detail: subjectPage },
  { id: "transactions", label: "Transactions", page: transactionsPage },
  { id: "brokers", label: "Brokers", heading: "Cluster", page: brokersPage, detail: brokerPage, isMetrics: true },
  { id: "clients", label: "Clients", page: clientsPage },
  { id: "reassignments", label: "Reassignments", page: reassignmentsPage },
  { id: "healing", label: "Healing", page: healingPage },
  { id: "znodes", label: "Znodes", page: znodesPage },
  { id: "users", label: "Users", heading: "Security", page: usersPage },
  { id: "acls", label: "ACLs", page: aclsPage },
  { id: "quotas", label: "Quotas", page: quotasPage },
];

// The broker waits up to 1 s for a silent peer. The sum of the two times stays below 2 s, the limit for showing an outage.
const OVERVIEW_POLL = { intervalMs: 500, overdueMs: 1400 };
const BACKGROUND_POLL = { intervalMs: 3000, overdueMs: 5000 };

/** @type {string | null} */
let shownPage = null;

// Does what a browser does when it loads a page: starts at the top, with the focus on the content.
function enterPage(key) {
  if (shownPage !== null && shownPage !== key) {
    scrollTo(0, 0);
    if (!document.querySelector("dialog")) document.querySelector("main")?.focus({ preventScroll: true });
  }
  shownPage = key;
}

function content(section, subject, cluster) {
  if (!section) return notFoundState();
  if (isRestricted() && !section.isMetrics) return restrictedState();
  if (subject === null) return section.page(cluster);
  return section.detail ? section.detail(subject, cluster) : notFoundState();
}

function app() {
  if (!session.info || session.info.isController || session.showsLogin) {
    document.title = "Needletail";
    return entryPage();
  }
  const [sectionId, id, tab] = route.segments;
  const section = SECTIONS.find((candidate) => candidate.id === (sectionId || "overview"));
  // The id of a group may be empty, in which case a tab follows it.
  const subject = id || (tab ? "" : null);
  const cluster = load("cluster", section?.id === "overview" ? OVERVIEW_POLL : BACKGROUND_POLL);

  const title = visible([subject, section?.label, "Needletail"].filter(Boolean).join(" · "));
  if (document.title !== title) document.title = title;
  const key = JSON.stringify([section?.id, subject]);
  return shell(SECTIONS, section, cluster, h("div.stack", { key, ref: () => enterPage(key) }, content(section, subject, cluster)));
}

addEventListener("themechange", redraw);
addEventListener("keydown", (event) => {
  const search = document.querySelector("main input[type=search]");
  const isTyping = document.activeElement?.closest("input, textarea, select, dialog");
  if (event.key !== "/" || event.ctrlKey || event.metaKey || isTyping || !(search instanceof HTMLElement)) return;
  event.preventDefault();
  search.focus();
});
mount(/** @type {Element} */ (document.getElementById("app")), app);
loadSession();
