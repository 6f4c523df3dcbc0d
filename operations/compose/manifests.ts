/** Presents the objects of a Compose project as manifests: to `apply`, and as the text of `gantry convert`. */
import { Document, isScalar, visit } from 'yaml';
import { fieldSegments, type Manifest } from '../apply/manifest.ts';
import type { ComposeObject } from './objects/compose-object.ts';
import type { Conversion } from './objects/convert.ts';

/** Maps a job's fields to their Compose keys, so that an error from the API server points at the right line. */
const composeKeys = new Map(
  Object.entries({
    after: 'depends_on',
    args: 'command',
    capabilities: 'cap_add',
    env: 'environment',
    hostAliases: 'extra_hosts',
    lifecycle: 'stop_signal',
    notify: 'x-gantry',
    priorityClassName: 'x-gantry',
    release: 'x-gantry',
    runtimeClassName: 'runtime',
    resources: 'deploy',
    volumeMounts: 'volumes',
    workingDir: 'working_dir',
  }),
);

export function asManifest({ object, at }: ComposeObject): Manifest {
  return {
    object,
    hasAmbiguousScalars: false,
    written: () => undefined,
    place: (field) => {
      const [found = at] = fieldSegments(field).flatMap((key) => at.get(composeKeys.get(key) ?? key) ?? []);
      return found.origin.place;
    },
  };
}

export function manifestText({ objects, uploads }: Conversion): string {
  const parts = new Map(uploads.flatMap((upload) => upload.objects).map((part) => [part.name, part]));
  const uploadObjects = [...parts.values()].map((part) => ({
    apiVersion: 'gantry.dev/v1',
    kind: 'Upload',
    metadata: { name: part.name },
    ...('data' in part ? { data: part.data.toString('base64') } : { parts: part.parts }),
  }));
  return [...uploadObjects, ...objects.map(({ object }) => object)].map(shortYaml).join('---\n');
}

const maxFlowLength = 90;

/** Writes short lists and mappings of scalars on one line, as people do. */
function shortYaml(object: object): string {
  const document = new Document(object, { compat: 'yaml-1.1', aliasDuplicateObjects: false });
  const isShort = (node: unknown, values: readonly unknown[]): boolean =>
    values.every((value) => isScalar(value) && !String(value.value).includes('\n')) &&
    JSON.stringify(node).length <= maxFlowLength;
  visit(document, {
    Seq: (_key, node) => {
      node.flow = isShort(node, node.items);
    },
    Map: (_key, node) => {
      node.flow = isShort(
        node,
        node.items.map(({ value }) => value),
      );
    },
  });
  return document.toString({ lineWidth: 0, flowCollectionPadding: false });
}
