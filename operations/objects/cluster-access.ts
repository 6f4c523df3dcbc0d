/**
 * The API client, API discovery and default namespace. Operations use these to resolve the object names that
 * users type.
 */
import type { Client } from '../../client/client.ts';
import type { Discovery } from './discovery.ts';

export interface ClusterAccess {
  client: Client;
  discovery: Discovery;
  /** The default namespace, for objects that are named without one. */
  namespace: string;
}
