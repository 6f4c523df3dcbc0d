/** The history of an application's releases, with a button to return to each that succeeded. */
import type { Release } from '../../../api/kinds/applications/application-shapes.ts';
import { appliedRelease, isGood, shortCommit } from '../../../api/kinds/applications/application-state.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import type { HealthState } from '../../../api/meta/health.ts';
import { ActionButton } from '../actions/actions.tsx';
import type { ViewProps } from '../objects/kind-view.ts';
import { Card, Empty } from '../ui/panels.tsx';
import { Status } from '../ui/status.tsx';
import { RelativeTime } from '../ui/time.tsx';
import { counted } from '../ui/units.ts';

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

export function Releases({ object: { status }, on }: ViewProps<Application>) {
  const { releases = [] } = status;
  // After a release that failed and stayed in place, this is not the current one, to which a rollback can then return.
  const applied = appliedRelease(status);
  return (
    <Card title="Releases">
      {releases.length === 0 && <Empty title="No releases yet" />}
      <ol class="items">
        {releases.toReversed().map((release, at) => (
          <li key={release.number}>
            <div class="row">
              <strong>Release {release.number}</strong>
              <Status {...phaseLooks[release.phase]} />
              {release.number === status.release && <span class="status busy">Current</span>}
              <span class="quiet grow">
                <RelativeTime time={release.time} />
                {rollbackNote(release)}
              </span>
              {isGood(release) && release !== applied && (
                <ActionButton on={on} action="rollback" release={release.number} look="small" />
              )}
            </div>
            <Details of={release} isNewest={at === 0} />
          </li>
        ))}
      </ol>
    </Card>
  );
}

/** Most releases repeat the warnings of the one before, so only those of the newest are expanded. */
function Details({ of: release, isNewest }: { of: Release; isNewest: boolean }) {
  const { commit, subject, author, message, warnings = [] } = release;
  return (
    <>
      {commit && (
        <p>
          <Commit id={commit} /> {subject} {author && <span class="quiet">by {author}</span>}
        </p>
      )}
      {message && <pre>{message}</pre>}
      {warnings.length > 0 && (
        <details open={isNewest}>
          <summary>{counted(warnings.length, 'warning')}</summary>
          <pre>{warnings.join('\n')}</pre>
        </details>
      )}
    </>
  );
}
