/** Keeps track of the running clusters, so that a failed test can report their state (test/tiers/failure-evidence.ts). */
import { shellQuoted } from '../../lib/shell-quote.ts';

export interface EvidenceSource {
  readonly name: string;
  /** Returns the output of `evidenceScript`, or nothing if there is no cluster. */
  evidence(): Promise<string>;
}

export const evidenceTimeoutMs = 60_000;

const sources = new Set<EvidenceSource>();
let beforeRemoval: (() => Promise<void>) | undefined;

export function trackCluster(source: EvidenceSource): void {
  sources.add(source);
}

/** Call this before the cluster is removed. It is the last chance to examine one whose start failed. */
export async function untrackCluster(source: EvidenceSource): Promise<void> {
  await beforeRemoval?.();
  sources.delete(source);
}

/** Forgets the clusters of the previous test file. */
export function startTracking(onRemoval: () => Promise<void>): void {
  sources.clear();
  beforeRemoval = onRemoval;
}

/** Returns a shell script. It reads the logs first, because the commands hang if the API server does. */
export function evidenceScript(directories: readonly string[]): string {
  return `set +e; exec 2>&1
logs=$(find ${directories.map(shellQuoted).join(' ')} -maxdepth 3 -regex '.*/logs/[^/]*.log' ! -name 'audit*' ! -empty 2>/dev/null)
[ -n "$logs" ] || exit 0
echo "$logs" | xargs -d '\\n' tail -v -n 16 | cut -c -400
echo '==> gantry get events -A <=='; gantry get events -A 2>&1 | tail -n 30 | cut -c -400
echo '==> gantry why <=='; gantry why 2>&1 | head -n 60`;
}

export async function collectEvidence(): Promise<string> {
  const reports = [...sources].map(async (source) => {
    const text = await source.evidence().catch(String);
    return text && `--- ${source.name}\n${text}\n`;
  });
  return (await Promise.all(reports)).join('');
}
