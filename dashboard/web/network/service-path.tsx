/** One path of a request: from where it enters, through a Service, to the tasks that answer. */
import type { ComponentChildren } from 'preact';
import type { Service } from '../../../api/kinds/resources.ts';
import { formatLabelSelector } from '../../../api/meta/label-selector.ts';
import type { Selection } from '../../protocol/live.ts';
import { useLive } from '../data/live.ts';
import { objectAddress } from '../state/routing.ts';
import { nameLink } from '../ui/object-link.tsx';
import { Loaded } from '../ui/panels.tsx';
import { needsExplanation, Status } from '../ui/status.tsx';
import { counted } from '../ui/units.ts';

interface ServicePathProps {
  namespace: string | undefined;
  name: string;
  /** The content of the first hop. */
  children: ComponentChildren;
}

export function ServicePath({ namespace, name, children }: ServicePathProps) {
  const live = useLive('object', { type: 'services', namespace, name });
  const spec = (live.data?.object as Service | undefined)?.spec;
  const labelSelector = formatLabelSelector({ matchLabels: spec?.selector ?? {} });
  return (
    <ol class="path">
      <li>{children}</li>
      <li>
        <small>Service</small>
        <Loaded of={live}>
          {({ health }) => (
            <>
              <div class="row">
                {nameLink('Service', name, namespace)}
                {spec ? <Status state={health?.state} /> : <Status state="Failed" text="Not found" />}
              </div>
              {spec?.ports?.map(({ port, protocol, targetPort = port }) => (
                <p key={`${port}/${protocol}`}>{`Port ${port}/${protocol} → task port ${targetPort}`}</p>
              ))}
              {needsExplanation(health) && <p class="quiet">{health.message}</p>}
            </>
          )}
        </Loaded>
      </li>
      {spec && (
        <li>
          <small>{labelSelector ? `Tasks with ${labelSelector}` : 'Endpoints'}</small>
          {labelSelector ? (
            <Backends namespace={namespace} labelSelector={labelSelector} />
          ) : (
            <p>
              {spec.externalName ?? 'The Service has no selector, so its endpoints are managed separately.'}
            </p>
          )}
        </li>
      )}
    </ol>
  );
}

function Backends(selection: Selection) {
  return (
    <Loaded of={useLive('list', { ...selection, types: ['tasks'], sort: 'Health', limit: 5 })}>
      {({ rows, total }) => (
        <>
          {total === 0 && <p>No task has these labels.</p>}
          {rows.map((task) => (
            <div key={task.name} class="row">
              <a href={objectAddress(task)}>{task.name}</a>
              <Status state={task.health?.state} />
            </div>
          ))}
          {total > rows.length && <p class="quiet">And {counted(total - rows.length, 'more task')}.</p>}
        </>
      )}
    </Loaded>
  );
}
