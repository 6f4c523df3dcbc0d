/** Runs Ceph's administration commands, and describes the parts of their output that the operator reads. */
import { execa } from 'execa';

/** Runs `ceph` with these arguments, and resolves with its output. Rejects with Ceph's message if it fails. */
export type Ceph = (...args: string[]) => Promise<string>;

/** Without a quorum of monitors, a `ceph` command would wait indefinitely. */
const timeoutMs = 20_000;

export const runCeph: Ceph = async (...args) => {
  const { failed, timedOut, stdout, stderr, shortMessage } = await execa('ceph', args, {
    reject: false,
    timeout: timeoutMs,
    killSignal: 'SIGKILL',
  });
  if (!failed) return stdout;
  const reason = timedOut ? `no response within ${timeoutMs / 1000} s` : stderr.trim() || shortMessage;
  throw new Error(`ceph ${args.slice(0, 3).join(' ')}: ${reason}`);
};

export async function query<T>(ceph: Ceph, ...args: string[]): Promise<T> {
  return JSON.parse(await ceph(...args, '--format', 'json'));
}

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
