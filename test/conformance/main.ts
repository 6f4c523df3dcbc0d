/**
 * Runs alongside the Kubernetes 1.20 conformance suite and provides two things that the suite assumes (see
 * test/README.md): namespaces without Pod Security enforcement, which the suite predates, and a token Secret
 * for each service account, as Kubernetes created until 1.24.
 */
import {
  ControllerRuntime,
  connect,
  controller,
  loadClusterConfig,
  Namespace,
  Secret,
  ServiceAccount,
} from '../../client/index.ts';

const level = 'pod-security.kubernetes.io/enforce';

const levels = controller(Namespace).reconcile(async ({ metadata }, { client }) => {
  if (metadata.labels?.[level] !== undefined || metadata.deletionTimestamp !== undefined) return;
  const body = { metadata: { labels: { [level]: 'privileged' } } };
  await client.patch(Namespace, metadata, { type: 'merge', body });
});

const tokens = controller(ServiceAccount).reconcile(async ({ metadata, secrets = [] }, { client }) => {
  if (secrets.length > 0) return;
  const { name: account, namespace } = metadata;
  const name = `${account}-token`;
  const annotations = { 'kubernetes.io/service-account.name': account };
  await client.create(Secret, {
    metadata: { name, namespace, annotations },
    type: 'kubernetes.io/service-account-token',
  });
  await client.patch(ServiceAccount, metadata, { type: 'merge', body: { secrets: [{ name }] } });
});

const stop = new AbortController();
process.once('SIGINT', () => stop.abort());
const client = connect(await loadClusterConfig());
await new ControllerRuntime({ client, component: 'conformance' }).add(levels).add(tokens).run(stop.signal);
