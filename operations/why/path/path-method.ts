/**
 * The method that walks the request's path (design 0141):
 *
 *   plan the links and entrances → send all probes at once → report the first hop of each that fails
 */

import { waitAtMost } from '../../../lib/clock.ts';
import type { Method } from '../methods/method.ts';
import { entranceFindings } from './entrance-faults.ts';
import { entrancesOf, proxiesFor, routesOf } from './entrances.ts';
import { linkFindings } from './link-faults.ts';
import { linksOf } from './links.ts';
import { Prober } from './prober.ts';
import { readProxyLogs } from './proxy-log.ts';
import { silentNodeFindings } from './silent-nodes.ts';
import { trafficFindings } from './traffic-faults.ts';

/** An agent that has not responded by then is unreachable, which is a result too. */
const maxWaitMs = 4200;
const judgingMs = 400;
const maxLines = 24;

export const pathMethod: Method = {
  activity: "walking the request's path",
  async measure(subject, { investigation, deadlineMs, signal, fault, evidence }) {
    const { client, clock } = investigation.scope;
    const plan = await investigation.evaluate((graph) => {
      const routes = routesOf(subject);
      const proxies = routes.flatMap((route) => proxiesFor(route, subject, graph));
      const links = linksOf(subject, proxies, graph);
      return { routes, proxies, links, entrances: entrancesOf({ routes, proxies, links }) };
    });
    const prober = new Prober(client, signal);
    const logs = readProxyLogs(plan, { client, signal });
    const checks = [
      ...plan.links.flatMap(({ named, endpoints }) => [named, ...endpoints.flatMap((each) => each.checks)]),
      ...plan.entrances.flatMap((entrance) => entrance.checks),
    ].filter((check) => check !== undefined);
    const waitMs = Math.min(maxWaitMs, deadlineMs - clock.monotonicMs() - judgingMs);
    await waitAtMost(clock, waitMs, Promise.all([prober.send(checks), logs.done]));
    const results = prober.results();
    for (const warning of results.warnings(plan.proxies)) investigation.warn(warning);
    const findings = await investigation.evaluate((graph) => {
      const context = { ...plan, subject, results, graph };
      return [
        ...trafficFindings(logs.requests, context),
        ...entranceFindings(context),
        ...linkFindings(context),
        ...silentNodeFindings(context),
      ];
    });
    const reported = new Set<string>();
    for (const each of findings.flatMap((finding) => finding.fault ?? [])) {
      const key = `${each.reason} ${each.at.metadata.uid} ${each.origin.name}`;
      if (!reported.has(key)) fault(each);
      reported.add(key);
    }
    const failingFirst = findings.toSorted((left, right) => Number(!left.fault) - Number(!right.fault));
    const shown = findings.length > maxLines ? failingFirst : findings;
    const lines = [...new Set(shown.flatMap(({ line }) => line ?? []))].slice(0, maxLines);
    if (lines.length > 0) evidence({ type: 'Path', title: "The request's path, as tested now", lines });
  },
};
