/**
 * The supervisor: starts the parts of a cluster, and starts again what dies or is to run differently.
 *
 * Parts are sessions of their own with their output in files, so they survive the supervisor; a new one
 * finds them in parts.json by pid and start time and goes on where the old one stopped.
 *
 * Invariant: a part that runs according to parts.json is never started a second time.
 */
import { createHash } from 'node:crypto';
import { closeSync, openSync } from 'node:fs';
import type { ExecaMethod } from 'execa';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { backoffMs, Loop } from '../lib/loop.ts';
import { outputTo } from '../lib/output-to.ts';
import { boundLogs } from './component-logs.ts';
import { readJson, writeJson } from './host/json-file.ts';
import {
  identify,
  isAlive,
  isFrozen,
  type ProcessIdentity,
  signal,
  terminate,
} from './host/process-identity.ts';
import type { Part, SupervisedHome } from './part.ts';

export interface SupervisorIdentity extends ProcessIdentity {
  /** Of a command that somebody runs, which ends with it. */
  inForeground?: boolean;
}

/** parts.json */
export interface PartsRecord {
  supervisor?: SupervisorIdentity;
  parts: Record<string, RunningPart>;
}

export interface RunningPart extends ProcessIdentity {
  /** How often it was started again. */
  restarts: number;
  /** Digest of the Part it was started as. */
  startedAs: string;
  /** Wall-clock time of its start. Supervisors of earlier versions do not record it. */
  startedAtMs?: number;
}

const checkEveryMs = 500;
const restartBackoff = { baseMs: 200, maxMs: 10_000 };
/** A part that ran this long starts its back-off anew. */
const healthyAfterMs = 10_000;
/** A part that somebody has stopped is of no use to anybody; for so long, he may look at it. */
const frozenForMs = 60_000;
/** For a part that is ended to run differently. */
const graceMs = 5000;

interface PartState {
  part: Part;
  running?: RunningPart;
  restarts: number;
  startedMs: number;
  /** Deaths since it last ran for long. */
  failures: number;
  retryAtMs: number;
  /** Since when it is seen to be stopped. */
  frozenSinceMs?: number | undefined;
}

export async function readParts(home: Pick<SupervisedHome, 'partsFile'>): Promise<PartsRecord> {
  return (await readJson<PartsRecord>(home.partsFile)) ?? { parts: {} };
}

export class Supervisor {
  readonly #home: Pick<SupervisedHome, 'partsFile'>;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #self: SupervisorIdentity;
  readonly #states = new Map<string, PartState>();
  /** No longer wanted, and not yet ended. */
  #dropped: RunningPart[] = [];
  /** parts.json is out of date, and stays so while the disk is full. */
  #isUnsaved = false;
  readonly #loop: Loop;
  readonly #logs: Loop;

  constructor(
    home: Pick<SupervisedHome, 'partsFile'>,
    { clock, logger, self }: { clock: Clock; logger: Logger; self: SupervisorIdentity },
  ) {
    this.#home = home;
    this.#clock = clock;
    this.#logger = logger;
    this.#self = self;
    const logFiles = () => [...this.#states.values()].flatMap(({ part }) => part.logFile ?? []);
    this.#logs = boundLogs(logFiles, { clock, logger });
    this.#loop = new Loop({
      name: 'supervise parts',
      step: () => this.#check(),
      intervalMs: checkEveryMs,
      clock,
      logger,
    });
  }

  /**
   * Takes on these parts (adopting those that run) and keeps them running until `stop`. Who finds it written down
   * finds its parts there too.
   */
  async start(parts: readonly Part[]): Promise<void> {
    const known = await readParts(this.#home);
    this.setParts(parts, known.parts);
    await this.#check();
    await this.#save();
    this.#loop.start();
    this.#logs.start();
  }

  /**
   * Replaces the set of parts. Those that run and are to run differently are started again; those that are no
   * longer in it are ended. What failed is tried at once: its cause may be gone.
   */
  setParts(parts: readonly Part[], running: Record<string, RunningPart> = {}): void {
    for (const part of parts) {
      const state = this.#states.get(part.name);
      if (state) Object.assign(state, { part, failures: 0, retryAtMs: 0 });
      else this.#states.set(part.name, this.#adopt(part, running[part.name]));
    }
    const wanted = new Set(parts.map(({ name }) => name));
    for (const [name, part] of Object.entries(running)) if (!wanted.has(name)) this.#dropped.push(part);
    for (const [name, state] of this.#states) {
      if (wanted.has(name)) continue;
      if (state.running) this.#dropped.push(state.running);
      this.#states.delete(name);
    }
    this.#loop.wake();
  }

  /** Undefined while the part does not run. */
  pidOf(part: string): number | undefined {
    return this.#states.get(part)?.running?.pid;
  }

  /** Stops watching. The parts go on. */
  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#logs.stop()]);
  }

  #adopt(part: Part, running: RunningPart | undefined): PartState {
    const state: PartState = {
      part,
      restarts: running?.restarts ?? 0,
      startedMs: this.#clock.monotonicMs(),
      failures: 0,
      retryAtMs: 0,
    };
    return running && isAlive(running) ? { ...state, running } : state;
  }

  async #check(): Promise<number> {
    // Not at the top of the file: CLI commands import it only to read parts.json.
    const { execa } = await import('execa');
    const dropped = this.#dropped;
    this.#dropped = [];
    await Promise.all([
      ...dropped.map((part) => terminate(part, graceMs, this.#clock)),
      ...[...this.#states.values()].map((state) => this.#endChanged(state)),
    ]);
    const nowMs = this.#clock.monotonicMs();
    let changed = dropped.length > 0;
    let nextMs = checkEveryMs;
    for (const state of this.#states.values()) {
      this.#endFrozen(state, nowMs);
      if (state.running && isAlive(state.running)) continue;
      if (state.running) this.#died(state, nowMs);
      if (state.retryAtMs <= nowMs) changed = this.#launch(state, nowMs, execa) || changed;
      else nextMs = Math.min(nextMs, state.retryAtMs - nowMs);
    }
    if (changed) this.#isUnsaved = true;
    if (this.#isUnsaved) await this.#save();
    return nextMs;
  }

  async #endChanged({ part, running }: PartState): Promise<void> {
    if (!running || running.startedAs === digestOf(part)) return;
    this.#logger.info({ part: part.name, pid: running.pid }, 'part is to run differently: ending it');
    await terminate(running, graceMs, this.#clock);
  }

  #endFrozen(state: PartState, nowMs: number): void {
    const { part, running } = state;
    state.frozenSinceMs = running && isFrozen(running) ? (state.frozenSinceMs ?? nowMs) : undefined;
    if (!running || state.frozenSinceMs === undefined || nowMs - state.frozenSinceMs < frozenForMs) return;
    this.#logger.warn({ part: part.name, pid: running.pid }, 'part is frozen: killing it');
    signal(running, 'SIGKILL');
  }

  #died(state: PartState, nowMs: number): void {
    const { part, running } = state;
    state.failures = nowMs - state.startedMs > healthyAfterMs ? 1 : state.failures + 1;
    state.retryAtMs = nowMs + (state.failures === 1 ? 0 : backoffMs(restartBackoff, state.failures - 1));
    this.#logger.warn({ part: part.name, pid: running?.pid, failures: state.failures }, 'part died');
    state.restarts++;
    delete state.running;
  }

  /** True when there is something new to write down. */
  #launch(state: PartState, nowMs: number, execa: ExecaMethod): boolean {
    const { part } = state;
    const log = part.logFile === undefined ? 'inherit' : openSync(part.logFile, 'a');
    const startedAtMs = this.#clock.now();
    try {
      const child = execa(part.command, part.args, {
        detached: true,
        stdio: outputTo(log),
        env: { ...partEnvironment(process.env), ...part.env },
        extendEnv: false,
        cwd: '/',
        reject: false,
      });
      if (child.pid === undefined)
        void child.then(({ cause }) =>
          this.#logger.error({ part: part.name, err: cause }, 'part cannot be started'),
        );
      child.on('exit', () => this.#loop.wake());
      child.unref();
      const identity = child.pid === undefined ? undefined : identify(child.pid);
      state.startedMs = nowMs;
      if (!identity) {
        state.failures++;
        state.retryAtMs = nowMs + backoffMs(restartBackoff, state.failures);
        return false;
      }
      state.running = { ...identity, restarts: state.restarts, startedAs: digestOf(part), startedAtMs };
      this.#logger.info({ part: part.name, pid: identity.pid }, 'part started');
      return true;
    } finally {
      if (typeof log === 'number') closeSync(log);
    }
  }

  async #save(): Promise<void> {
    const parts: Record<string, RunningPart> = {};
    for (const [name, { running }] of this.#states) if (running) parts[name] = running;
    await writeJson(this.#home.partsFile, { supervisor: this.#self, parts } satisfies PartsRecord);
    this.#isUnsaved = false;
  }
}

function digestOf(part: Part): string {
  return createHash('sha256').update(JSON.stringify(part)).digest('hex');
}

/** Parts get what they need of the environment, and nothing that changes how node runs. */
function partEnvironment(from: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const path = `${from['PATH'] ?? ''}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin`;
  return { PATH: path, HOME: from['HOME'], LANG: 'C.UTF-8' };
}
