/** Kubernetes' rules for the volumes of a pod spec. */
import type { Cause } from '../../../meta/api-error.ts';
import { forbidden } from '../../causes.ts';
import { anyValue, type Rule } from '../../field-rules.ts';
import type { LegacySources } from '../../protobuf/legacy-volume-messages.ts';
import { legacySourceCauses } from '../../protobuf/legacy-volume-rules.ts';
import type { ClaimSpec } from '../../tasks/claim-spec.ts';
import { certificateFiles } from '../../tasks/projected-credentials.ts';
import type { Volume } from '../../tasks/task-volumes.ts';
import { type ProjectedSource, validateProjectedSource } from '../../tasks/volume-types/file-sources.ts';
import { schemaParts } from '../../tasks/volume-types/schema-parts.ts';
import { inlineTypes } from '../../tasks/volume-types/volume-types.ts';
import {
  dnsLabel,
  dnsSubdomain,
  labelSelector,
  labels,
  matching,
  notNegative,
  unique,
  unlessEmpty,
} from '../../value-rules.ts';
import type { PodFields } from '../pod-types.ts';
import { downwardFileRules } from './downward-rules.ts';
import { annotationRules } from './metadata-rules.ts';
import { descendingPath, noParentSegment, projectedPath } from './path-rules.ts';

const keyFiles: Rule<ProjectedSource['configMap']> = {
  'items[]': { 'key!': anyValue, 'path!': projectedPath },
};
const namedKeyFiles: Rule<ProjectedSource['configMap']> = [{ 'name!': anyValue }, keyFiles];
const downwardFiles: Rule<ProjectedSource['downwardAPI']> = { 'items[]': downwardFileRules };

/** Applies the rules that a volume type has in tasks. */
const asInTasks =
  (type: string) =>
  (source: never, field: string): Cause[] =>
    inlineTypes.get(type)!.validate(source, field, schemaParts);

function pathConflictRule({ sources }: { sources: ProjectedSource[] }): string | false {
  const paths = sources.flatMap(({ configMap, secret, downwardAPI, clusterTrustBundle, podCertificate }) => [
    ...[configMap, secret, downwardAPI].flatMap((source) => source?.items?.map(({ path }) => path) ?? []),
    ...(clusterTrustBundle ? [clusterTrustBundle.path] : []),
    ...certificateFiles(podCertificate ?? {}).map(([, path]) => path),
  ]);
  return new Set(paths).size < paths.length && 'conflicting duplicate paths';
}

const projectedSource: Rule<ProjectedSource> = [
  {
    configMap: namedKeyFiles,
    secret: namedKeyFiles,
    downwardAPI: downwardFiles,
    serviceAccountToken: { 'path!': anyValue },
  },
  (source: ProjectedSource, field: string) =>
    Object.keys(source).length > 1
      ? 'Forbidden: may not specify more than 1 volume type per source'
      : (source.podCertificate || source.clusterTrustBundle) && validateProjectedSource(source, field),
];

const dataSource: Rule<ClaimSpec['dataSourceRef']> = [
  {
    apiGroup: unlessEmpty(dnsSubdomain),
    'kind!': anyValue,
    'name!': anyValue,
    namespace: unlessEmpty(dnsLabel),
  },
  ({ apiGroup, kind }: { apiGroup?: string; kind?: string }) =>
    !apiGroup &&
    kind !== 'PersistentVolumeClaim' &&
    'must have an apiGroup, unless it is a PersistentVolumeClaim',
];

/** The rules for the spec of a claim template. */
export const claimTemplateRules: Rule<ClaimSpec> = {
  selector: labelSelector,
  storageClassName: unlessEmpty(dnsSubdomain),
  volumeAttributesClassName: unlessEmpty(dnsSubdomain),
  dataSource,
  dataSourceRef: dataSource,
};

const sourceRules: Rule<Volume & Pick<LegacySources, 'gitRepo'>> = {
  gitRepo: { 'repository!': anyValue, directory: descendingPath },
  ...Object.fromEntries([...inlineTypes.keys()].map((type) => [type, asInTasks(type)])),
  emptyDir: { sizeLimit: notNegative },
  hostPath: { 'path!': noParentSegment },
  secret: [{ 'secretName!': anyValue }, keyFiles],
  configMap: namedKeyFiles,
  downwardAPI: downwardFiles,
  projected: [{ 'sources[]': projectedSource }, pathConflictRule],
  persistentVolumeClaim: { 'claimName!': anyValue },
  nfs: { 'server!': anyValue, 'path!': matching(/^\//, 'an absolute path') },
  ephemeral: [
    asInTasks('ephemeral'),
    { volumeClaimTemplate: { metadata: { labels, annotations: annotationRules }, spec: claimTemplateRules } },
  ],
};

function singleSourceRule(volume: object, field: string): Cause[] {
  const [, second] = Object.keys(volume).filter((key) => key !== 'name');
  return second ? [forbidden(`${field}.${second}`, 'may not specify more than 1 volume type')] : [];
}

export const volumeRules: Rule<PodFields> = {
  volumes: unique('name'),
  'volumes[]': [{ 'name!': dnsLabel }, singleSourceRule, legacySourceCauses('inline'), sourceRules],
};
