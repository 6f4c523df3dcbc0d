/** Plays patterns of requests through a proxy's counter, and decides every ten seconds as the controller does. */
import { expect, it } from 'vitest';
import type { RequestFailure } from '../../../../api/kinds/services/request-failure.ts';
import { TrafficCounter } from '../../../../controllers/networking/ingress/proxy/traffic/traffic-counter.ts';
import { decideRequestFailure } from '../../../../controllers/networking/traffic/decide.ts';
import { VirtualClock } from '../../../../lib/clock.ts';

const path = {
  kind: 'Ingress',
  namespace: 'shop',
  route: 'web',
  service: 'web',
  task: 'web-0',
  isUnserved: false,
};

/** In each period of ten seconds, `errors` of `requests` fail. */
type Phase = [periods: number, errors: number, requests: number];
const repeated = (count: number, ...phases: Phase[]): Phase[] => Array(count).fill(phases).flat();

/** Returns each write as `SECONDS REASON`. */
async function writesFor(phases: Phase[]): Promise<string[]> {
  const clock = new VirtualClock(0);
  const counter = new TrafficCounter(clock);
  const writes: string[] = [];
  let failure: RequestFailure | undefined;
  for (const [periods, errors, requests] of phases)
    for (let period = 0; period < periods; period++) {
      for (let at = 0; at < requests; at++)
        counter.add({ path, status: at < errors ? 500 : 200, isError: at < errors, latencyMs: 1, endMs: 0 });
      await clock.advance(10_000);
      const slots = counter.report().series.flatMap((series) => series.slots);
      const next = decideRequestFailure(failure, { slots, removed: [] }, clock.now());
      if (next?.message !== failure?.message) writes.push(`${clock.now() / 1000} ${next?.reason ?? 'ended'}`);
      failure = next;
    }
  return writes;
}

// biome-ignore format: one case on each line
it.each<[string, Phase[], string[]]>([
  ['a busy site fails and recovers', [[6, 0, 500], [30, 500, 500], [6, 0, 500]], ['90 RequestsFailing', '380 ended']],
  ['one of five replicas fails', [[60, 20, 100]], ['40 RequestsFailing']],
  ['one request every five minutes fails', repeated(6, [1, 1, 1], [29, 0, 0]), ['610 RequestsFailing']],
  ['a burst fails, and nothing follows', [[1, 60, 60], [70, 0, 0]], ['30 RequestsFailing', '600 NoRecentRequests']],
  ['two successes end a total failure', [[1, 60, 60], [9, 0, 0], [2, 0, 1]], ['30 RequestsFailing', '120 ended']],
  ['one success ends a stale failure', [[1, 3, 3], [69, 0, 0], [1, 0, 1]], ['30 RequestsFailing', '600 NoRecentRequests', '710 ended']],
  ['an error rate near the limit does not flap', [[6, 12, 100], ...repeated(9, [4, 8, 100], [4, 12, 100])], ['40 RequestsFailing']],
  ['a slow site that fails every other request does not flap', repeated(40, [1, 1, 1], [1, 0, 1]), ['50 RequestsFailing']],
  ['a few percent of errors are no failure', [[60, 4, 100]], []],
  ['an outage of twenty seconds is no failure', [[6, 0, 100], [2, 100, 100], [9, 0, 100]], []],
  ['errors until the first success are no failure', [[1, 9, 10], [30, 0, 0]], []],
  ['two errors are no failure', repeated(2, [1, 1, 1], [9, 0, 0]), []],
])('%s', async (_name, phases, expected) => {
  expect(await writesFor(phases)).toEqual(expected);
});

it("a namespace with very many paths displaces only its own, and an hour's silence frees them all", async () => {
  const clock = new VirtualClock(0);
  const counter = new TrafficCounter(clock);
  const record = { status: 200, isError: false, latencyMs: 1, endMs: 0 };
  counter.add({ ...record, path });
  for (let at = 0; at < 3000; at++)
    counter.add({ ...record, path: { ...path, namespace: 'other', task: `t${at}` } });
  expect(counter.report().series).toHaveLength(2001);
  expect(counter.report().series[0]).toMatchObject(path);
  await clock.advance(3_620_000);
  counter.expire();
  expect(counter.report().series).toEqual([]);
  expect(counter.metrics()).not.toContain('route=');
});
