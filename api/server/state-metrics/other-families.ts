/**
 * Metric families for Namespaces, PersistentVolumeClaims, PersistentVolumes, Services, ResourceQuotas and
 * Probes.
 */
import { availabilityIn, budgetLeft, dayMs, hourMs } from '../../kinds/probes/availability.ts';
import type {
  Namespace,
  PersistentVolume,
  PersistentVolumeClaim,
  Probe,
  ResourceQuota,
  Service,
} from '../../kinds/resources.ts';
import { milliCpu, wholeUnits } from '../../meta/quantity.ts';
import { type Family, gauge, gauges, oneOf, type Sample, seconds } from './family.ts';

export const namespaceFamilies: readonly Family<Namespace>[] = [
  gauge('kube_namespace_created', 'Unix creation timestamp', ({ metadata }) =>
    seconds(metadata.creationTimestamp),
  ),
  gauges('kube_namespace_status_phase', 'kubernetes namespace status phase.', ({ status }) =>
    oneOf('phase', ['Active', 'Terminating'], status.phase),
  ),
];

export const claimFamilies: readonly Family<PersistentVolumeClaim>[] = [
  gauges('kube_persistentvolumeclaim_info', 'Information about persistent volume claim.', ({ spec }) => [
    [{ storageclass: spec.storageClassName, volumename: spec.volumeName }, 1],
  ]),
  gauge(
    'kube_persistentvolumeclaim_resource_requests_storage_bytes',
    'The capacity of storage requested by the persistent volume claim.',
    ({ spec }) => {
      const storage = spec.resources?.requests?.['storage'];
      return storage === undefined ? undefined : wholeUnits(storage);
    },
  ),
  gauges(
    'kube_persistentvolumeclaim_status_phase',
    'The phase the persistent volume claim is currently in.',
    ({ status }) => oneOf('phase', ['Lost', 'Bound', 'Pending'], status.phase),
  ),
];

export const volumeFamilies: readonly Family<PersistentVolume>[] = [
  gauge('kube_persistentvolume_capacity_bytes', 'Persistentvolume capacity in bytes.', ({ spec }) => {
    const storage = spec.capacity?.['storage'];
    return storage === undefined ? undefined : wholeUnits(storage);
  }),
  gauges(
    'kube_persistentvolume_status_phase',
    'The phase indicates if a volume is available, bound to a claim, or released by a claim.',
    ({ status }) => oneOf('phase', ['Pending', 'Available', 'Bound', 'Released', 'Failed'], status.phase),
  ),
];

export const serviceFamilies: readonly Family<Service>[] = [
  gauges('kube_service_info', 'Information about service.', ({ spec }) => [
    [{ cluster_ip: spec.clusterIP, external_name: spec.externalName }, 1],
  ]),
  gauges('kube_service_spec_type', 'Type about service.', ({ spec }) => [[{ type: spec.type }, 1]]),
];

const windows = { '1h': hourMs, '1d': dayMs, '30d': 30 * dayMs };

/**
 * Metrics from each Probe's last recorded result. `gantry_probe_last_seconds` shows how recent that result
 * is.
 */
export const probeFamilies: readonly Family<Probe>[] = [
  gauge('gantry_probe_up', 'Whether the probed service is up, based on the latest checks.', ({ status }) =>
    status.state === undefined ? undefined : status.state === 'Up',
  ),
  gauge(
    'gantry_probe_last_seconds',
    "Time of the Probe's last check, in seconds since the Unix epoch.",
    ({ status }) => seconds(status.lastProbeTime),
  ),
  gauge(
    'gantry_probe_latency_seconds',
    'Latency of the last successful uptime check by this Probe object, in seconds.',
    ({ status }) =>
      status.latencyMilliseconds === undefined ? undefined : status.latencyMilliseconds / 1000,
  ),
  gauge(
    'gantry_probe_certificate_not_after_seconds',
    "Expiry time of the probed service's certificate, in seconds since the Unix epoch.",
    ({ status }) => seconds(status.certificateEndTime),
  ),
  gauges(
    'gantry_probe_availability',
    'Fraction of the Probe\'s checks that succeeded in the period given by the "window" label (1h, 1d or 30d), from 0 to 1.',
    ({ status }) =>
      Object.entries(windows).map(
        ([window, ms]): Sample => [
          { window },
          availabilityIn(status.history ?? {}, ms, Date.parse(status.lastProbeTime ?? '')),
        ],
      ),
  ),
  gauge('gantry_probe_budget_left', "Fraction of the Probe's 30-day error budget that remains.", (probe) =>
    budgetLeft(probe.status.history ?? {}, probe.spec, Date.parse(probe.status.lastProbeTime ?? '')),
  ),
];

export const quotaFamilies: readonly Family<ResourceQuota>[] = [
  gauges(
    'kube_resourcequota',
    'Information about resource quota.',
    function* ({ status }): Generator<Sample> {
      for (const type of ['hard', 'used'] as const)
        for (const [resource, amount] of Object.entries(status?.[type] ?? {}))
          yield [{ resource, type }, /cpu/.test(resource) ? milliCpu(amount) / 1000 : wholeUnits(amount)];
    },
  ),
];
