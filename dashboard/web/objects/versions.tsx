/** The versions of an object: who changed what, and a button to go back. */
import type { ObjectVersion } from '../../protocol/http.ts';
import { ActionButton } from '../actions/actions.tsx';
import { useFetched } from '../data/fetched.ts';
import { withQuery } from '../data/request.ts';
import { Diff } from '../ui/code.tsx';
import { Card, Empty, Loaded, tags } from '../ui/panels.tsx';
import { RelativeTime } from '../ui/time.tsx';
import type { ViewProps } from './kind-view.ts';

interface VersionsProps extends Pick<ViewProps, 'address' | 'on'>, Partial<Pick<ViewProps, 'object'>> {
  isBrief?: boolean;
}

export function Versions({ address, on, object, isBrief }: VersionsProps) {
  const version = object?.metadata.generation ?? object?.metadata.resourceVersion;
  const versions = useFetched<ObjectVersion[]>(
    withQuery('/object/versions', { ...address, brief: isBrief ? 'true' : undefined }),
    { version },
  );
  return (
    <Card title={isBrief ? 'Recent versions' : 'Versions'}>
      {versions.data?.length === 0 && <Empty title="No versions are recorded" />}
      <Loaded of={versions}>
        {(all) => (
          <ol class="items">
            {all.map(({ revision, generation, time, by, summary, images, diff }, at) => (
              <li key={revision ?? time}>
                <div class="row">
                  {revision && <strong>{generation ? `v${generation}` : `Revision ${revision}`}</strong>}
                  {at === 0 && object && <span class="status busy">Current</span>}
                  {tags(images)}
                  <span class="quiet grow">
                    <RelativeTime time={time} />
                    {by && ` by ${by}`}
                  </span>
                  {at > 0 && revision && (
                    <ActionButton on={on} action="undo" revision={revision} label="Restore" look="small" />
                  )}
                </div>
                {diff.length === 0 ? (
                  <p>{summary}</p>
                ) : (
                  <details>
                    <summary>{summary || 'changed'}</summary>
                    <Diff lines={diff} />
                  </details>
                )}
              </li>
            ))}
          </ol>
        )}
      </Loaded>
    </Card>
  );
}
