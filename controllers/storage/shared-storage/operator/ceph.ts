/** Runs Ceph's administration commands, and describes the parts of their output that the operator reads. */
import { execa } from 'execa';
import { startInGroup } from '../../../../lib/process-group.ts';

/** Runs `ceph` with these arguments, and resolves with its output. Rejects with Ceph's message if it fails. */
export type Ceph = (...args: string[]) => Promise<string>;

/** Without a quorum of monitors, a `ceph` command would wait indefinitely. */
const timeoutMs = 20_000;

export const runCeph: Ceph = (...args) => runProgram('ceph', args, `ceph ${args.slice(0, 3).join(' ')}`);

/** Resolves with the program's output. The message of a rejection starts with `title`. */
export async function runProgram(program: string, args: readonly string[], title: string): Promise<string> {
  const { child, stoppedBy } = startInGroup({ timeoutMs, graceMs: 0 }, (group) =>
    execa(program, args, { ...group, reject: false }),
  );
  const { failed, stdout, stderr, originalMessage, signal, exitCode } = await child;
  if (!failed) return stdout;
  if (stoppedBy()) throw new Error(`${title}: no response within ${timeoutMs / 1000} s`);
  throw new Error(`${title}: ${stderr.trim() || originalMessage || signal || `exit code ${exitCode}`}`);
}

export async function query<T>(ceph: Ceph, ...args: string[]): Promise<T> {
  return JSON.parse(await ceph(...args, '--format', 'json'));
}

/** The health check which says that the manager cannot load modules. On Debian 13, it can load none. */
export const failedModulesCheck = 'MGR_MODULE_DEPENDENCY';

/** The output of `ceph status`. */
export interface CephStatus {
  health: { checks: Record<string, { summary: { message: string } }> };
  quorum_names: string[];
  monmap: { num_mons: number };
  pgmap: { pgs_by_state?: { state_name: string; count: number }[] };
  fsmap: { id?: number; by_rank: { status: string; gid: number }[] };
  mgrmap: { available: boolean };
}

/** An entry of `ceph osd df tree`: a host with its children, or an OSD. */
export interface TreeEntry {
  id: number;
  name: string;
  type: string;
  children?: number[];
  status?: string;
  /** Zero if the OSD is out, so that Ceph places no data on it. */
  reweight: number;
  /** The OSD's size in TiB. Unlike `kb`, it is known while the OSD is down. */
  crush_weight?: number;
  kb_used: number;
  pgs: number;
}
