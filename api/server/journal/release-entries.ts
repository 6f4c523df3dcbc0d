/** Converts the progress of an application's releases to journal entries. Pure functions. */
import type { Application, Release } from '../../kinds/applications/application-shapes.ts';
import { releaseName } from '../../kinds/applications/application-state.ts';
import type { JournalEntry } from '../../kinds/history/journal-entry.ts';
import { entryOf } from './health-entries.ts';

const failedPhases: readonly Release['phase'][] = ['Rejected', 'RollingBack', 'RolledBack', 'Failed'];

/** Returns an entry for the newest release that has entered another phase. */
export function releaseEntry(old: Application, next: Application, nowMs: number): JournalEntry | undefined {
  const phases = new Map(old.status.releases?.map(({ number, phase }) => [number, phase]));
  const release = next.status.releases?.findLast(({ number, phase }) => phases.get(number) !== phase);
  if (!release) return undefined;
  const { phase, restores, subject, message } = release;
  const what = `Release${phase === 'Underway' ? 'Started' : phase}`;
  const isFailure = failedPhases.includes(phase);
  const purpose = restores === undefined ? subject : `returns to release ${restores}`;
  // The further lines of a failure can quote logs, which a reader of the journal may not be allowed to see.
  const detail = isFailure ? message?.split('\n', 1)[0] : purpose;
  const text = detail ? `${releaseName(release)}: ${detail}` : releaseName(release);
  return entryOf(next, { what, message: text, ...(isFailure ? { isWarning: true } : {}) }, nowMs);
}
