/** Fixtures for the kubectl rows. */
import type { Kubectl } from '../../../kit/kubectl-matrix.ts';

/**
 * The flag for a command that is expected to time out. The time also covers the requests before the command begins to
 * wait, which can take more than a second on a busy machine.
 */
export const shortTimeout = '--timeout=5s';

export const spec = {
  type: 'Service',
  replicas: 2,
  template: { spec: { containers: [{ name: 'main', image: 'busybox', resources: {} }] } },
};

export const job = (name: string, labels?: Record<string, string>) => ({
  apiVersion: 'gantry.dev/v1',
  kind: 'Job',
  metadata: { name, ...(labels ? { labels } : {}) },
  spec,
});

export const configMap = (
  name: string,
  data: Record<string, string> = {},
  labels?: Record<string, string>,
) => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name, ...(labels ? { labels } : {}) },
  data,
});

export const lease = (name: string) => ({
  apiVersion: 'coordination.k8s.io/v1',
  kind: 'Lease',
  metadata: { name },
  spec: {},
});

export const event = (
  name: string,
  about: { kind: string; name: string; uid?: string; namespace: string },
) => ({
  apiVersion: 'v1',
  kind: 'Event',
  metadata: { name },
  involvedObject: { apiVersion: 'gantry.dev/v1', ...about },
  reason: 'Tested',
  message: 'so it was',
  type: 'Normal',
  firstTimestamp: '2026-01-01T00:00:00Z',
  lastTimestamp: '2026-01-01T00:00:00Z',
  count: 1,
});

/**
 * Creates a Node and returns its name. The name includes the kubectl version, because all versions share the
 * cluster.
 */
export async function addNode(kubectl: Kubectl, name: string): Promise<string> {
  const node = `${name}-${kubectl.version}`;
  await kubectl.create({ apiVersion: 'v1', kind: 'Node', metadata: { name: node } });
  return node;
}

/** Returns a CustomResourceDefinition with a printer column and the status and scale subresources. */
export const definition = (kind: string) => ({
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: `${kind.toLowerCase()}s.example.com` },
  spec: {
    group: 'example.com',
    scope: 'Namespaced',
    names: { kind, plural: `${kind.toLowerCase()}s`, singular: kind.toLowerCase() },
    versions: [
      {
        name: 'v1',
        served: true,
        storage: true,
        subresources: {
          status: {},
          scale: { specReplicasPath: '.spec.replicas', statusReplicasPath: '.status.replicas' },
        },
        additionalPrinterColumns: [{ name: 'Colour', type: 'string', jsonPath: '.spec.colour' }],
        schema: {
          openAPIV3Schema: {
            type: 'object',
            properties: {
              spec: {
                type: 'object',
                properties: {
                  colour: { type: 'string', default: 'red', description: 'What it looks like.' },
                  replicas: { type: 'integer', minimum: 0 },
                },
              },
              status: { type: 'object', properties: { replicas: { type: 'integer' } } },
            },
          },
        },
      },
    ],
  },
});
