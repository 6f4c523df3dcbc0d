/**
 * Follows the heartbeat of one component (lib/heartbeat.ts) across its restarts. The monitor tells the supervisor
 * when the process hangs, and tells the next process why the previous one failed (design 0099).
 *
 * Invariant: time in which the machine could not run a process never counts towards a hang. The monitor counts
 * only the CPU time of the main thread, and the time in which it has seen that thread asleep or suspended with SIGSTOP.
 */
import {
  type Failure,
  failureVariable,
  type HeartbeatRecord,
  heartbeatVariable,
  readHeartbeat,
  removeHeartbeat,
} from './heartbeat.ts';
import { mainThreadStatSync, msPerTick, type ProcStat } from './proc-stat.ts';

export interface HangLimits {
  /** How much CPU time the main thread may use between two heartbeats. */
  cpuMs: number;
  /** How long the main thread may sleep between two heartbeats, for example in a blocking system call. */
  asleepMs: number;
}

export const defaultHangLimits: HangLimits = { cpuMs: 20_000, asleepMs: 60_000 };
/** Leaves half of 30 s for the supervisor's first look and for the start of the next process. */
export const apiServerHangLimits: HangLimits = { cpuMs: 15_000, asleepMs: 15_000 };

/** The most time that counts between two observations. A longer gap means that the whole machine was paused. */
const maxStepMs = 5000;
/**
 * The time without a heartbeat that counts as a stall. A process killed after this much CPU time was computing, or
 * exhausting memory.
 */
const minStallMs = 2000;
/** Two failures that are further apart than this are treated as unrelated. */
const forgetAfterMs = 30 * 60_000;
/** How many times the hang limits may double if the component keeps hanging and no object caused the hangs. */
const maxDoublings = 5;
/** The signals with which Node.js ends itself after a fatal error. */
const abortSignals: readonly string[] = ['SIGABRT', 'SIGTRAP', 'SIGILL', 'SIGSEGV', 'SIGBUS'];

/** The state of a process at one moment. Both fields are undefined if the process writes no heartbeat. */
export interface Observation {
  heartbeat: HeartbeatRecord | undefined;
  mainThread: Pick<ProcStat, 'state' | 'cpuTicks'> | undefined;
}

/** What the monitor has seen since the last heartbeat. */
interface Stall {
  beats: number;
  cpuMs: number;
  asleepMs: number;
  seenAtMs: number;
  seenTicks: number;
}

export function observe(file: string, pid: number): Observation {
  const heartbeat = readHeartbeat(file, pid);
  return { heartbeat, mainThread: heartbeat && mainThreadStatSync(pid) };
}

/** Returns the log fields that say what a hung process was doing. */
export function hangDetails({ heartbeat }: Observation): object {
  return { culprit: heartbeat?.work?.id, requests: heartbeat?.requests };
}

export class ProgressMonitor {
  readonly file: string;
  readonly #limits: HangLimits;
  #stall: Stall | undefined;
  #isHung = false;
  /** The last failure, which the next process learns of through its environment. */
  #failure: Failure | undefined;
  #exitedAtMs = Number.NEGATIVE_INFINITY;
  #unexplainedHangs = 0;
  /** The IDs of the work that has caused an uncaught error once. */
  readonly #suspects = new Set<string>();

  constructor(file: string, limits: HangLimits) {
    this.file = file;
    this.#limits = limits;
  }

  /** Whether the process has missed a heartbeat, so that the supervisor should look more often. */
  get isStalled(): boolean {
    return this.#stall !== undefined && this.#stall.cpuMs + this.#stall.asleepMs >= minStallMs;
  }

  /** Prepares for a new process, and returns the variables to add to its environment. */
  launch(): Record<string, string> {
    removeHeartbeat(this.file);
    const variables: Record<string, string> = { [heartbeatVariable]: this.file };
    if (this.#failure) variables[failureVariable] = JSON.stringify(this.#failure);
    return variables;
  }

  /** Returns whether the process hangs. Returns false if it writes no heartbeat, like etcd or an older build. */
  check({ heartbeat, mainThread }: Observation, nowMs: number): boolean {
    if (!heartbeat || !mainThread) return false;
    const seen = { seenAtMs: nowMs, seenTicks: mainThread.cpuTicks };
    const last = this.#stall;
    if (last?.beats !== heartbeat.beats) {
      this.#stall = { beats: heartbeat.beats, cpuMs: 0, asleepMs: 0, ...seen };
      return false;
    }
    const cpuMs = last.cpuMs + Math.min(maxStepMs, (seen.seenTicks - last.seenTicks) * msPerTick);
    const asleepMs =
      last.asleepMs +
      (['S', 'T'].includes(mainThread.state) ? Math.min(maxStepMs, nowMs - last.seenAtMs) : 0);
    this.#stall = { beats: last.beats, cpuMs, asleepMs, ...seen };
    // Repeated hangs that no object caused may just be long work, so double the limits after each restart.
    const isRecent = nowMs - this.#exitedAtMs < forgetAfterMs;
    const scale = 2 ** (isRecent ? Math.min(maxDoublings, Math.max(0, this.#unexplainedHangs - 1)) : 0);
    this.#isHung ||= cpuMs >= scale * this.#limits.cpuMs || asleepMs >= scale * this.#limits.asleepMs;
    return this.#isHung;
  }

  /**
   * Records that the process has exited, and returns its failure, if it had one. `last` is its last heartbeat.
   * `signal` is unknown for a process that an earlier supervisor started.
   */
  exited(last: HeartbeatRecord | undefined, signal: string | undefined, nowMs: number): Failure | undefined {
    const isRepeated = nowMs - this.#exitedAtMs < forgetAfterMs;
    if (!isRepeated) {
      this.#unexplainedHangs = 0;
      this.#suspects.clear();
    }
    const failure = last && this.#failureOf(last, signal, isRepeated);
    if (failure?.cause === 'hang') this.#unexplainedHangs = failure.culprit ? 0 : this.#unexplainedHangs + 1;
    this.#failure = failure;
    this.#exitedAtMs = nowMs;
    this.#stall = undefined;
    this.#isHung = false;
    return failure;
  }

  #failureOf(last: HeartbeatRecord, signal: string | undefined, isRepeated: boolean): Failure | undefined {
    const { work, beats, hasCrashed } = last;
    const blamed = work ? { culprit: work } : {};
    if (this.#isHung) return { cause: 'hang', ...blamed };
    if (hasCrashed) {
      // Blame the work only for its second uncaught error, because shared code can throw while serving any object.
      const isKnown = work !== undefined && this.#suspects.has(work.id);
      if (work) this.#suspects.add(work.id);
      return { cause: 'error', ...(isKnown ? blamed : {}) };
    }
    const wasComputing = this.#stall?.beats === beats && this.#stall.cpuMs >= minStallMs;
    if (wasComputing || abortSignals.includes(signal ?? '')) return { cause: 'abort', ...blamed };
    // SIGKILL may come from the OOM killer or from an administrator, so it is a failure only after a recent exit.
    return isRepeated && signal === 'SIGKILL' ? { cause: 'unknown' } : undefined;
  }
}
