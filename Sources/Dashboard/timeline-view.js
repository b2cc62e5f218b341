// What ran where and when.

import { h } from "./dom.js";
import { matchingNodes } from "./nodes-view.js";
import { poll } from "./poll.js";
import { withQuery } from "./route.js";
import { isMember } from "./states.js";
import { dateTime } from "./text.js";
import { completeSince, timelineChart } from "./timeline-chart.js";
import { empty, heading, loaded, paged, RANGE_SECONDS, rangeChoices, rangeOf, searchField, step } from "./widgets.js";

const NODES_PER_PAGE = 25;
const ATTEMPTS_MAX = 5000;

/**
 * The nodes that get a band: the members, and former ones that ran something in the period.
 * @param {ClusterNode[]} nodes
 * @param {Timeline} timeline
 */
export function nodesOfTimeline(nodes, timeline) {
  const busy = new Set(timeline.attempts.map((span) => span.node_id));
  return nodes.filter((node) => isMember(node) || busy.has(node.id));
}

/** @param {import("./route.js").Route} route */
export function timelineView(route) {
  const range = rangeOf(route);
  const until = Math.floor(Number(route.query.until));
  const period = until ? { since: until - RANGE_SECONDS[range], until } : { since: range };
  /** @type {import("./poll.js").Polled<Timeline>} */
  const polled = poll(withQuery("v1/timeline", { ...period, limit: ATTEMPTS_MAX }), until ? 10_000 : 2000);
  /** @type {import("./poll.js").Polled<Overview>} */
  const overview = poll("v1/overview", 5000);
  const earlier = polled.data && Math.min(Math.ceil(completeSince(polled.data) / 1000), (until || Infinity) - 1);
  return [
    heading("Timeline", Boolean(until) && h("span.muted", `Until ${dateTime(until * 1000)}`)),
    h("div.toolbar",
      searchField("Search nodes", route.query.search), rangeChoices(range),
      step("Earlier", earlier !== undefined && { until: earlier }),
      step("Now", Boolean(until) && { until: null })),
    h("section.panel.padded", loaded(overview, ({ nodes }) => loaded(polled, (timeline) => {
      if (timeline.attempts.length === 0) {
        return empty("Nothing ran in this period. Choose a longer one, or submit a task:", "client run sleep 10");
      }
      const matches = matchingNodes(nodesOfTimeline(nodes, timeline), route.query.search);
      const { shown, pager } = paged(matches, NODES_PER_PAGE, route);
      if (shown.length === 0) return empty("No node matches. Change the search.");
      return [timelineChart(timeline, shown, Math.max(720 / shown.length, 48)), pager];
    }))),
  ];
}
