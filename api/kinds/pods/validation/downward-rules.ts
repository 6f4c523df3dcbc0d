/** Kubernetes' rules for the downward API, in environment variables and in files. */
import { qualifiedNameError } from '../../../meta/names.ts';
import { anyValue, type Rule } from '../../field-rules.ts';
import {
  type DownwardItem,
  type FieldRef,
  type ResourceFieldRef,
  singleReference,
} from '../../tasks/task-downward.ts';
import { among } from '../../value-rules.ts';
import { projectedPath } from './path-rules.ts';

function fieldRef(...fields: string[]): Rule<FieldRef> {
  const isKnown = among('metadata.name', 'metadata.namespace', 'metadata.uid', ...fields);
  return {
    apiVersion: among('v1'),
    'fieldPath!': (path: string) => {
      const [, map, key] = /^metadata\.(labels|annotations)\['(.*)'\]$/s.exec(path) ?? [];
      if (key === undefined) return isKnown(path);
      return qualifiedNameError(map === 'annotations' ? key.toLowerCase() : key);
    },
  };
}

const byteUnits = ['1', '1k', '1M', '1G', '1T', '1P', '1E', '1Ki', '1Mi', '1Gi', '1Ti', '1Pi', '1Ei'];
const isKnownResource = among(
  ...['cpu', 'memory', 'ephemeral-storage'].flatMap((name) => [`limits.${name}`, `requests.${name}`]),
);

const resourceFieldRef = ({ resource, divisor = '0' }: ResourceFieldRef) => ({
  resource: !/^(limits|requests)\.hugepages-/.test(resource) && isKnownResource(resource),
  divisor: divisor !== '0' && among(...(resource.endsWith('.cpu') ? ['1m', '1'] : byteUnits))(divisor),
});

export const downwardVariableRules: Rule<DownwardItem> = {
  fieldRef: fieldRef(
    ...['spec.nodeName', 'spec.serviceAccountName'],
    ...['status.hostIP', 'status.hostIPs', 'status.podIP', 'status.podIPs'],
  ),
  resourceFieldRef,
};

export const downwardFileRules: Rule<DownwardItem> = [
  {
    'path!': projectedPath,
    fieldRef: fieldRef('metadata.labels', 'metadata.annotations'),
    resourceFieldRef: [{ 'containerName!': anyValue }, resourceFieldRef],
  },
  singleReference,
];
