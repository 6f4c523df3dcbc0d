/** Runs short tasks as Pods, with the same requests on Gantry and on Kubernetes. */
import { Node, Pod } from '../../../api/kinds/resources.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import type { Client } from '../../../client/client.ts';
import { Informer } from '../../../client/informer.ts';
import { eventually } from '../../../test/kit/eventually.ts';
import { installedKubernetes } from '../installed-systems.ts';
import { missingKubernetesPrograms } from '../kubernetes-programs.ts';
import { onLocalCluster } from '../local-cluster.ts';
import { missingKubeletPrograms, withKubelet } from './kubelet.ts';
import { type OnEnd, type Submit, type TaskSystem, taskCommand } from './task-system.ts';

const namespace = 'default';

export const gantryTasks: TaskSystem = {
  name: 'gantry',
  isolation: 'a container from an image, with cgroups and its own network address',
  missing: [],
  use: (onEnd, work) =>
    onLocalCluster(({ client }) => withPods(client, onEnd, work), ['--etcd', '--nodes', '1']),
};

export const kubernetesTasks: TaskSystem = {
  name: 'kubernetes',
  isolation: `${gantryTasks.isolation}, beside a sandbox container`,
  missing: [...missingKubernetesPrograms, ...missingKubeletPrograms],
  use: (onEnd, work) =>
    installedKubernetes.use(0, ({ client, config }) =>
      withKubelet(config, () => withPods(client, onEnd, work)),
    ),
};

async function withPods<T>(client: Client, onEnd: OnEnd, work: (submit: Submit) => Promise<T>): Promise<T> {
  await eventually('the node is ready', async () =>
    (await client.list(Node)).items.some(({ status }) => isConditionTrue(status.conditions, 'Ready')),
  );
  const pods = new Informer({ client, resource: Pod, scope: { namespace } });
  pods.onChange(({ object: { metadata, status } }) => {
    if (status.phase === 'Succeeded') onEnd(metadata.name, undefined);
    if (status.phase === 'Failed') onEnd(metadata.name, JSON.stringify(status));
  });
  await pods.start().whenSynced();
  return work((name) =>
    client.create(Pod, {
      metadata: { namespace, name },
      spec: {
        restartPolicy: 'Never',
        automountServiceAccountToken: false,
        containers: [
          {
            name: 'main',
            image: 'busybox',
            imagePullPolicy: 'Never',
            command: [...taskCommand],
            resources: { requests: { cpu: '5m', memory: '16Mi' } },
          },
        ],
      },
    }),
  ).finally(() => pods.stop());
}
