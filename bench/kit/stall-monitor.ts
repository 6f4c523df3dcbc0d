/**
 * Finds the longest stall of some processes from outside: the CPU time that a main thread uses without reading
 * from any socket or file. Unlike real time, CPU time hardly depends on the machine's other load.
 */
import { readFileSync } from 'node:fs';

export interface Stall {
  component: string;
  ms: number;
}

const intervalMs = 20;

/** Starts to sample the processes. Returns a function that stops and returns the longest stall. */
export function monitorStalls(processes: Readonly<Record<string, { pid: number }>>): () => Stall {
  let longest: Stall = { component: '-', ms: 0 };
  const lastReads = new Map<string, Sample>();
  const timer = setInterval(() => {
    for (const [component, { pid }] of Object.entries(processes)) {
      const [now, last] = [sampleOf(pid), lastReads.get(component)];
      if (!now) continue;
      if (now.reads !== last?.reads) lastReads.set(component, now);
      else if (now.cpuMs - last.cpuMs > longest.ms)
        longest = { component, ms: Math.round(now.cpuMs - last.cpuMs) };
    }
  }, intervalMs).unref();
  return () => {
    clearInterval(timer);
    return longest;
  };
}

interface Sample {
  reads: number;
  cpuMs: number;
}

/** Returns undefined if the process has exited. */
function sampleOf(pid: number): Sample | undefined {
  const read = (file: string): string => readFileSync(`/proc/${pid}/task/${pid}/${file}`, 'latin1');
  try {
    const cpuMs = Number.parseInt(read('schedstat'), 10) / 1e6;
    return { cpuMs, reads: Number(/^syscr: (\d+)/m.exec(read('io'))?.[1]) };
  } catch {
    return undefined;
  }
}
