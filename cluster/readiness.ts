/** Waiting for parts to be of use, and saying what is wrong when they are not. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type Job, Job as JobResource, type Node, Node as NodeResource } from '../api/kinds/resources.ts';
import { ApiError, asApiError } from '../api/meta/api-error.ts';
import { conditionOf, isConditionTrue } from '../api/meta/conditions.ts';
import type { Client } from '../client/client.ts';
import { type Clock, sleep } from '../lib/clock.ts';
import { listensOn } from './host/ports.ts';
import { isAlive } from './host/process-identity.ts';
import type { SupervisedHome } from './part.ts';
import { type PartsRecord, type RunningPart, readParts } from './supervisor.ts';

/** Of the log of a part that failed. */
const shownLines = 12;
const shownCharacters = 300;

export interface Waiting {
  home: SupervisedHome;
  clock: Clock;
  timeoutMs: number;
}

/** A part that did not come up: what `up` shows, with the end of its log. */
export class PartFailure extends ApiError {
  readonly part: string;
  readonly logTail: string;

  constructor(part: string, message: string, logTail: string) {
    super('ServiceUnavailable', message);
    this.part = part;
    this.logTail = logTail;
  }
}

export async function waitForApiServer(
  client: Client,
  { apiPort }: { apiPort: number },
  waiting: Waiting,
): Promise<void> {
  await waitFor('apiserver', waiting, async () => {
    for await (const _answer of client.stream('/readyz'));
    return undefined;
  });
  const { parts } = await readParts(waiting.home);
  const pid = parts['apiserver']?.pid;
  if (pid !== undefined && listensOn(pid, apiPort) === false) {
    throw await failure(
      waiting.home,
      'apiserver',
      `port ${apiPort} answers, but the listener is not this cluster's API server`,
    );
  }
}

/** What is known of the one agent that `gantry server` or `gantry join` waits for. */
export interface ExpectedAgent {
  address: string;
  /** The process that the supervisor is about to replace. */
  replaces: RunningPart | undefined;
}

/** A Node stays Ready for a while after its agent has ended, so only a status from the running agent counts. */
export function isReadyNow(
  { status }: Pick<Node, 'status'>,
  agent: RunningPart | undefined,
  expected?: ExpectedAgent,
): boolean {
  const ready = conditionOf(status.conditions, 'Ready');
  if (ready?.status !== 'True') return false;
  // Simulated nodes have no process of their own.
  if (!agent) return expected === undefined;
  if (!isAlive(agent) || agent.pid === expected?.replaces?.pid) return false;
  if (expected && !status.addresses?.some(({ address }) => address === expected.address)) return false;
  // Timestamps have whole seconds.
  return Date.parse(ready.lastHeartbeatTime ?? '') + 1000 > (agent.startedAtMs ?? 0);
}

export async function waitForNodes(
  client: Client,
  nodes: readonly string[],
  waiting: Waiting & { agent?: ExpectedAgent },
): Promise<void> {
  const wanted = new Set(nodes);
  if (wanted.size === 0) return;
  const missing = async (): Promise<string | undefined> => {
    // A node may only ask for itself.
    const own = wanted.size === 1 ? { fieldSelector: `metadata.name=${nodes[0]}` } : {};
    const { items } = await client.list<Node>(NodeResource, own);
    const { parts } = await readParts(waiting.home);
    const ready = new Set(
      items
        .filter((node) => isReadyNow(node, parts[`node-${node.metadata.name}`], waiting.agent))
        .map(({ metadata }) => metadata.name),
    );
    const late = [...wanted].find((name) => !ready.has(name));
    return late && `node-${late}`;
  };
  await waitFor('nodes', waiting, missing);
}

/** Until schedulers of Mesos find a leading master. */
export async function waitForMesos({ mesosPort }: { mesosPort?: number }, waiting: Waiting): Promise<void> {
  if (mesosPort === undefined) return;
  await waitFor('mesos', waiting, async () => {
    const { ok } = await fetch(`http://127.0.0.1:${mesosPort}/health`);
    return ok ? undefined : 'mesos';
  });
}

/** Waits until each job among `applied` (`job.gantry.dev/web`) is available or over. */
export async function waitForJobs(
  client: Client,
  applied: readonly string[],
  { home, clock, timeoutMs }: Waiting,
): Promise<void> {
  const prefix = `${JobResource.singular}.${JobResource.group}/`;
  const waiting = new Set(
    applied.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length)),
  );
  const deadline = clock.monotonicMs() + timeoutMs;
  while (waiting.size > 0) {
    const isTooLate = clock.monotonicMs() > deadline;
    try {
      const { items } = await client.list<Job>(JobResource);
      for (const job of items) if (isSettled(job)) waiting.delete(job.metadata.name);
    } catch (error) {
      refuseRemoved(home);
      if (isTooLate) throw error;
    }
    if (waiting.size === 0) return;
    if (isTooLate) {
      const names = [...waiting].join(', ');
      throw new ApiError(
        'Timeout',
        `not available within ${timeoutMs / 1000} s: ${names}; see 'gantry describe job ${[...waiting][0]}'`,
      );
    }
    await sleep(clock, 50);
  }
}

/** Throws ApiError Conflict when somebody has removed the cluster in the meantime. */
function refuseRemoved({ name, recordFile }: SupervisedHome): void {
  if (!existsSync(recordFile)) throw new ApiError('Conflict', `cluster ${name} has been removed meanwhile`);
}

function isSettled({ metadata, status }: Job): boolean {
  if (status.observedGeneration !== metadata.generation) return false;
  return ['Available', 'Complete', 'Failed'].some((type) => isConditionTrue(status.conditions, type));
}

/** Polls `check` until it names no part that is missing; a thrown error means `part` is. */
export async function waitFor(
  part: string,
  { home, clock, timeoutMs }: Waiting,
  check: () => Promise<string | undefined>,
): Promise<void> {
  const deadline = clock.monotonicMs() + timeoutMs;
  const before = await readParts(home);
  for (let late: string | undefined = part, problem = 'is not ready'; ; await sleep(clock, 40)) {
    try {
      late = await check();
      if (late === undefined) return;
    } catch (error) {
      problem = asApiError(error).message;
    }
    refuseRemoved(home);
    if (clock.monotonicMs() > deadline)
      throw await failure(
        home,
        late ?? part,
        `${late ?? part} did not become ready within ${timeoutMs / 1000} s: ${problem}`,
      );
    const dead = await deadPart(home, before);
    if (dead) throw await failure(home, dead, `${dead} ends as soon as it is started`);
  }
}

/** A part the supervisor had to start again more than twice since `before`. */
async function deadPart(home: SupervisedHome, before: PartsRecord): Promise<string | undefined> {
  const { parts } = await readParts(home);
  return Object.entries(parts).find(
    ([name, running]) => running.restarts > (before.parts[name]?.restarts ?? 0) + 2 && !isAlive(running),
  )?.[0];
}

async function failure(home: SupervisedHome, part: string, message: string): Promise<PartFailure> {
  const file = join(home.logs, `${part}.log`);
  const text = await readFile(file, 'utf8').catch(() => '');
  const lines = text.trimEnd().split('\n').slice(-shownLines).map(readableLine);
  return new PartFailure(part, message, text === '' ? '' : `last lines of ${file}:\n${lines.join('\n')}`);
}

/** Of a line of JSON what a person wants to read; any other line as it is, within reason. */
function readableLine(line: string): string {
  try {
    const {
      msg = '',
      problem = '',
      err,
    } = JSON.parse(line) as { msg?: string; problem?: string; err?: { message?: string } };
    return [msg, problem, err?.message].filter(Boolean).join(': ').slice(0, shownCharacters);
  } catch {
    return line.slice(0, shownCharacters);
  }
}
