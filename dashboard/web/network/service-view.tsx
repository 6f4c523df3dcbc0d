/** The page of a Service: the Ingresses that lead to it, and the tasks behind it. */

import type { Ingress, Service } from '../../../api/kinds/resources.ts';
import { formatLabelSelector } from '../../../api/meta/label-selector.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { useLive } from '../data/live.ts';
import { Summary } from '../objects/generic-cards.tsx';
import type { KindView, ViewProps } from '../objects/kind-view.ts';
import { LocalUrl } from '../ui/local-url.tsx';
import { ObjectLink } from '../ui/object-link.tsx';
import { Card } from '../ui/panels.tsx';
import { TasksCard } from '../workloads/task-list.tsx';
import { routesOf } from './ingress-routes.ts';
import { ServicePath } from './service-path.tsx';
import { TrafficCard } from './traffic-card.tsx';

export const serviceView: KindView<Service> = { Overview };

function Overview({ object, address }: ViewProps<Service>) {
  const { namespace, name } = address;
  const ingresses: KubeObject[] =
    useLive('objects', { type: 'ingresses.networking.k8s.io', namespace }).data?.items ?? [];
  const routes = ingresses.flatMap((ingress) =>
    routesOf(ingress as Ingress)
      .filter(({ service }) => service === name)
      .map(({ text }) => ({ text, to: { ...ingress, ...ingress.metadata } })),
  );
  const labelSelector = formatLabelSelector({ matchLabels: object.spec.selector ?? {} });
  return (
    <>
      <Card title="Request path">
        <ServicePath namespace={namespace} name={name}>
          <small>Clients</small>
          {routes.map(({ text, to }, at) => (
            <p key={at}>
              <LocalUrl of={text}>{(url) => <code>{url}</code>}</LocalUrl> through <ObjectLink to={to} />
            </p>
          ))}
          <p>
            <code>{`${name}.${namespace}`}</code> inside the cluster
          </p>
        </ServicePath>
      </Card>
      <TrafficCard address={address} />
      <Summary address={address} />
      {labelSelector && <TasksCard namespace={namespace} labelSelector={labelSelector} />}
    </>
  );
}
