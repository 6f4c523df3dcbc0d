/** The pages of a claim and of a volume: how full it is, where it is, and which tasks use it. */
import type { PersistentVolume, PersistentVolumeClaim } from '../../../api/kinds/resources.ts';
import {
  annotatedBytes,
  autoGrowAnnotation,
  storageBytes,
  usedBytesAnnotation,
  volumeNodeAnnotation,
} from '../../../api/kinds/storage/volume-size.ts';
import type { KindView, ViewProps } from '../objects/kind-view.ts';
import { Meter } from '../ui/meter.tsx';
import { nameLink } from '../ui/object-link.tsx';
import { Card, Facts, tags } from '../ui/panels.tsx';
import { toneOf } from '../ui/status.tsx';
import { bytesText, percent } from '../ui/units.ts';
import { TasksCard } from '../workloads/task-list.tsx';

export const claimView: KindView<PersistentVolumeClaim> = { Overview: Claim };
export const volumeView: KindView<PersistentVolume> = { Overview: Volume };

function Claim({ object, health }: ViewProps<PersistentVolumeClaim>) {
  const { metadata, spec, status } = object;
  const [used, capacity] = [annotatedBytes(object, usedBytesAnnotation), storageBytes(status.capacity)];
  const growsTo = annotatedBytes(object, autoGrowAnnotation);
  return (
    <>
      <Card title="Storage">
        {used !== undefined && capacity > 0 && (
          <Meter
            label="Used"
            text={`${bytesText(used)} of ${bytesText(capacity)} (${percent(used / capacity)})`}
            part={used / capacity}
            tone={toneOf(health?.state)}
          />
        )}
        <Facts
          of={{
            Requested: bytesText(storageBytes(spec.resources.requests)),
            'Grows up to': growsTo && bytesText(growsTo),
            Volume: nameLink('PersistentVolume', spec.volumeName) ?? 'Not bound',
            Node: nameLink('Node', metadata.annotations?.[volumeNodeAnnotation]),
            Class: nameLink('StorageClass', spec.storageClassName),
            'Access modes': tags(spec.accessModes),
          }}
        />
      </Card>
      <TasksCard title="Mounted by" namespace={metadata.namespace} claim={metadata.name} />
    </>
  );
}

function Volume({ object: { spec, status } }: ViewProps<PersistentVolume>) {
  return (
    <Card title="Storage">
      <Facts
        of={{
          Capacity: bytesText(storageBytes(spec.capacity)),
          Phase: status.phase,
          Claim: nameLink('PersistentVolumeClaim', spec.claimRef?.name, spec.claimRef?.namespace),
          Class: nameLink('StorageClass', spec.storageClassName),
          'Reclaim policy': spec.persistentVolumeReclaimPolicy,
          'Access modes': tags(spec.accessModes),
        }}
      />
    </Card>
  );
}
