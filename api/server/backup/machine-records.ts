/**
 * Objects that describe the machines the cluster runs on now, not its desired state. A restore leaves them alone: the
 * copies in a backup name the certificate authorities, etcd members and join tokens of machines that may be gone.
 */
import { bootstrapSecretName } from '../../kinds/access/bootstrap-secret.ts';
import { clusterInfo, publicNamespace } from '../../kinds/access/cluster-info.ts';
import { storeRecord } from '../../kinds/control-plane/control-plane.ts';
import { names, systemNamespace } from '../../kinds/names.ts';
import { removalPrefix } from '../access/removed-nodes.ts';
import { storeKey } from '../objects/keys.ts';

const configMap = (name: string): string => storeKey(names.ConfigMap, `${systemNamespace}/${name}`);
const secret = (name: string): string => storeKey(names.Secret, `${systemNamespace}/${name}`);

const keys = new Set([
  configMap(storeRecord.name),
  storeKey(names.ConfigMap, `${publicNamespace}/${clusterInfo}`),
  // It holds the client CA, and the CA of the Secret that follows.
  configMap('extension-apiserver-authentication'),
  secret('front-proxy-client'),
]);

/** `exists`: whether the cluster has an object under this store key now. */
export function isMachineRecord(key: string, exists: boolean): boolean {
  if (keys.has(key) || key.startsWith(secret(bootstrapSecretName('')))) return true;
  // Deleting or backdating the record of a removal would make that node's certificates valid again.
  return exists && key.startsWith(configMap(removalPrefix));
}
