/**
 * Identifies objects that describe the cluster's current machines rather than its desired state. Such objects
 * refer to certificate authorities, etcd members and join tokens. A restore leaves them unchanged, because
 * their copies in a backup may describe machines that no longer exist.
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
  // This ConfigMap holds two CA certificates: the cluster's client CA and the front proxy CA. The front proxy
  // CA signed the certificate in the front-proxy-client Secret.
  configMap('extension-apiserver-authentication'),
  secret('front-proxy-client'),
]);

/**
 * Returns whether a backup restore must leave this store key unchanged. This applies to objects that describe
 * the cluster's current machines and their credentials, such as bootstrap token Secrets. `exists` is whether
 * the cluster currently has an object at this key.
 */
export function isMachineRecord(key: string, exists: boolean): boolean {
  if (keys.has(key) || key.startsWith(secret(bootstrapSecretName('')))) return true;
  // Do not restore or delete the ConfigMap that records when a node was removed from the cluster. Deleting
  // it, or restoring an older removal time, would make the node's revoked certificates valid again.
  return exists && key.startsWith(configMap(removalPrefix));
}
