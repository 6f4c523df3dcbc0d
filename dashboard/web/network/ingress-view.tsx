/** The page of an Ingress: the path of each rule to its tasks, and the certificates. */

import type { Ingress } from '../../../api/kinds/resources.ts';
import { OpenButton } from '../applications/open-button.tsx';
import { Summary } from '../objects/generic-cards.tsx';
import type { KindView, ViewProps } from '../objects/kind-view.ts';
import { LocalUrl } from '../ui/local-url.tsx';
import { nameLink } from '../ui/object-link.tsx';
import { Card, Facts } from '../ui/panels.tsx';
import { Table } from '../ui/table.tsx';
import { routesOf } from './ingress-routes.ts';
import { ServicePath } from './service-path.tsx';
import { TrafficCard } from './traffic-card.tsx';

/** Limits the request paths that are drawn, because each uses two of the tab's `maxSubscriptions`. */
const maxDrawnPaths = 20;

export const ingressView: KindView<Ingress> = {
  Overview,
  Actions: ({ object: { metadata } }) => <OpenButton namespace={metadata.namespace} name={metadata.name} />,
};

function Overview({ object, address }: ViewProps<Ingress>) {
  const { namespace } = address;
  const { tls = [] } = object.spec ?? {};
  const services = [...Map.groupBy(routesOf(object), ({ service }) => service)];
  const others = services.slice(maxDrawnPaths).flatMap(([, routes]) => routes);
  return (
    <>
      <Card title="Request path">
        {services.slice(0, maxDrawnPaths).map(([service, routes]) => (
          <ServicePath key={service} namespace={namespace} name={service}>
            <small>Ingress</small>
            {routes.map(({ text, port }, at) => (
              <p key={at}>
                <LocalUrl of={text}>{(url) => <code>{url}</code>}</LocalUrl> → port {port}
              </p>
            ))}
          </ServicePath>
        ))}
        <Facts
          of={Object.fromEntries(
            others.map(({ text, service }) => [text, nameLink('Service', service, namespace)]),
          )}
        />
      </Card>
      <TrafficCard address={address} />
      <Summary address={address} />
      {tls.length > 0 && (
        <Card title="Certificates">
          <Table
            rows={tls}
            columns={[
              { name: 'Hosts', role: 'title', cell: ({ hosts }) => hosts?.join(', ') ?? 'All hosts' },
              { name: 'Secret', cell: ({ secretName }) => nameLink('Secret', secretName, namespace) },
            ]}
          />
        </Card>
      )}
    </>
  );
}
