/** Warns about programs whose version lacks a published fix that matters to a cluster. */
import { isOlder } from '../../lib/versions.ts';
import { type Finding, findingsOf } from './finding.ts';

const escapes = 'the fixes for three container escapes (CVE-2025-31133, CVE-2025-52565, CVE-2025-52881)';

/** A row applies to the versions from `from` up to, but not including, `fixed`. */
const faults = [
  { name: 'runc', from: '0', fixed: '1.2.8', lacks: escapes },
  { name: 'runc', from: '1.3', fixed: '1.3.3', lacks: escapes },
  { name: 'runc', from: '1.4.1', fixed: '1.4.2', lacks: 'the fix for exec commands and probes that hang' },
  {
    name: 'etcd',
    from: '3.4',
    fixed: '3.5.28',
    lacks: 'fixes for data corruption, lost events or stale reads',
  },
  { name: 'Node.js', from: '20', fixed: '22', lacks: 'all security fixes since April 2026' },
  { name: 'Node.js', from: '24', fixed: '24.17.0', lacks: 'a fix in TLS host name checks (CVE-2026-48618)' },
];

export function missingFixes(program: string, version: string): Finding[] {
  return faults
    .filter(({ name, from, fixed }) => name === program && !isOlder(version, from) && isOlder(version, fixed))
    .map(({ fixed, lacks }) =>
      findingsOf('programs').warning(
        `${program} ${version} lacks ${lacks}, unless its package has backports`,
        `upgrade to ${program} ${fixed} or newer; if Gantry's release brought it, to a release that has that`,
      ),
    );
}
