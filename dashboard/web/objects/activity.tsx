/** The charts and the timeline of one object. */
import { type MeasurementScope, measurementScopes } from '../../../api/kinds/history/measurements.ts';
import type { ObjectAddress } from '../../protocol/kinds.ts';
import { HistoryView } from '../history/history.tsx';
import type { ViewProps } from './kind-view.ts';

const qualifiedTypes: Partial<Record<MeasurementScope, string>> = {
  ingress: 'ingresses.networking.k8s.io',
  httproute: 'httproutes.gateway.networking.k8s.io',
  grpcroute: 'grpcroutes.gateway.networking.k8s.io',
};

/** Returns the metrics scope of the object's kind, or undefined for a kind without metrics. */
export function scopeOf({ type }: ObjectAddress): MeasurementScope | undefined {
  return measurementScopes.find((scope) => (qualifiedTypes[scope] ?? `${scope}s`) === type);
}

/** `measured` is the object whose metrics are shown. */
export function ObjectActivity({
  object,
  address,
  on,
  measured = address,
}: ViewProps & { measured?: ObjectAddress }) {
  return (
    <HistoryView
      of={scopeOf(measured)}
      namespace={address.namespace}
      name={measured.name}
      target={on.target}
      version={object.metadata.resourceVersion}
    />
  );
}
