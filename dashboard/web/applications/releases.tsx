/** The history of an application's releases, with a button to return to each that succeeded. */
import { useState } from 'preact/hooks';
import type { Release } from '../../../api/kinds/applications/application-shapes.ts';
import { appliedRelease, isGood, shortCommit } from '../../../api/kinds/applications/application-state.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import type { HealthState } from '../../../api/meta/health.ts';
import { shortText } from '../../protocol/short-texts.ts';
import { ActionButton } from '../actions/actions.tsx';
import type { ViewProps } from '../objects/kind-view.ts';
import { Card, Empty } from '../ui/panels.tsx';
import { Status } from '../ui/status.tsx';
import { RelativeTime } from '../ui/time.tsx';
import { counted } from '../ui/units.ts';
import { isExplainedByRelease, isQuotedIn } from './error-places.ts';

const phaseLooks: Record<Release['phase'], { state: HealthState; text: string }> = {
  Underway: { state: 'Progressing', text: 'Under way' },
  Succeeded: { state: 'Complete', text: 'Succeeded' },
  Applied: { state: 'Complete', text: 'Applied' },
  Rejected: { state: 'Degraded', text: 'Rejected' },
  RollingBack: { state: 'Progressing', text: 'Rolling back' },
  RolledBack: { state: 'Degraded', text: 'Rolled back' },
  Failed: { state: 'Failed', text: 'Failed' },
  Superseded: { state: 'Suspended', text: 'Superseded' },
};

export function Commit({ id }: { id: string }) {
  return (
    <code class="tag" title={id}>
      {shortCommit(id)}
    </code>
  );
}

export function rollbackNote({ restores }: Release): string {
  return restores === undefined ? '' : `, a rollback to release ${restores}`;
}

const firstReleases = 5;
const maxWarningsLength = 20_000;

export function Releases({ object: { status }, health, on }: ViewProps<Application>) {
  const [showsAll, setShowsAll] = useState(false);
  const releases = status.releases?.toReversed() ?? [];
  const showAll = !showsAll && releases.length > firstReleases && (
    <button type="button" class="small" onClick={() => setShowsAll(true)}>
      Show all {releases.length}
    </button>
  );
  // A series of failures must not hide the release that runs.
  const shown = releases.filter(
    ({ number }, at) => showsAll || at < firstReleases || number === status.release,
  );
  const repeatOf = (release: Release): string | undefined => {
    const newest = releases.find(({ message }) => message === release.message)!;
    if (newest !== release) return `The same error as release ${newest.number}`;
    return !isExplainedByRelease(status, health) && isQuotedIn(health, release.message)
      ? 'The error above, in full'
      : undefined;
  };
  // After a release that failed and stayed in place, this is not the current one, to which a rollback can then return.
  const applied = appliedRelease(status);
  return (
    <Card title="Releases" tools={showAll}>
      {releases.length === 0 && <Empty title="No releases yet" />}
      <ol class="items">
        {shown.map((release, at) => (
          <li key={release.number}>
            <div class="row">
              <strong>Release {release.number}</strong>
              <Status {...phaseLooks[release.phase]} />
              {release.number === status.release && <span class="status busy">Current</span>}
              <span class="quiet grow">
                <RelativeTime time={release.time} />
                {rollbackNote(release)}
                {release.helmRevision !== undefined && `, Helm revision ${release.helmRevision}`}
              </span>
              {isGood(release) && release !== applied && (
                <ActionButton on={on} action="rollback" release={release.number} look="small" />
              )}
            </div>
            <Details of={release} isNewest={at === 0} repeat={repeatOf(release)} />
          </li>
        ))}
      </ol>
    </Card>
  );
}

interface DetailsProps {
  of: Release;
  isNewest: boolean;
  /** Set if the page already shows the release's error. It labels the collapsed message. */
  repeat: string | undefined;
}

/** Most releases repeat the warnings of the one before, so only those of the newest are expanded. */
function Details({ of: release, isNewest, repeat }: DetailsProps) {
  const { commit, subject, author, message, warnings = [] } = release;
  return (
    <>
      {commit && (
        <p>
          <Commit id={commit} /> {subject} {author && <span class="quiet">by {author}</span>}
        </p>
      )}
      {message && !repeat && <pre>{message}</pre>}
      {message && repeat && (
        <details>
          <summary>{repeat}</summary>
          <pre>{message}</pre>
        </details>
      )}
      {warnings.length > 0 && (
        <details open={isNewest}>
          <summary>{counted(warnings.length, 'warning')}</summary>
          <pre>{shortText(warnings.join('\n'), maxWarningsLength)}</pre>
        </details>
      )}
    </>
  );
}
