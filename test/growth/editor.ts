/** A user with the role `edit` in a namespace of its own, who writes objects in every way that the API offers. */
import type { AnyKind } from '../../api/kinds/define-kind.ts';
import { apiVersionOf } from '../../api/kinds/names.ts';
import { Namespace, RoleBinding } from '../../api/kinds/resources.ts';
import { protobufMediaType } from '../../api/server/protobuf/protobuf-body.ts';
import { encodeProtobuf } from '../../api/server/protobuf/protobuf-encoder.ts';
import type { ApiServer } from '../../api/server/server.ts';
import type { Client } from '../../client/client.ts';
import type { Json } from '../conformance/resource.ts';
import type { ControlPlane } from '../controllers/control-plane.ts';
import { delay } from '../simulation/kernel/kernel.ts';
import { standsForAllKinds } from './kinds.ts';
import { noteProgress } from './meter.ts';

export interface Cluster {
  server: ApiServer;
  plane: ControlPlane;
}

export interface Reply {
  status: number;
  body: Json;
}

const user = { name: 'editor', groups: ['system:authenticated'] };
const mergePatch = 'application/merge-patch+json';
const dryRun = '?dryRun=All&fieldManager=other';
const groupPath = (kind: AnyKind): string => `/${kind.group ? 'apis' : 'api'}/${apiVersionOf(kind)}`;
let namespaces = 1000;

export class Editor {
  readonly namespace = `team-${namespaces++}`;
  readonly client: Client;
  readonly #cluster: Cluster;

  private constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.client = cluster.plane.clientAs(user);
  }

  /** Runs `work` in a new namespace, which is then deleted. */
  static async with<T>(cluster: Cluster, work: (editor: Editor) => Promise<T>): Promise<T> {
    const editor = new Editor(cluster);
    const { namespace } = editor;
    const { client } = cluster.plane;
    await client.create(Namespace, { metadata: { name: namespace } });
    await client.create(RoleBinding, {
      metadata: { namespace, name: 'editor' },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'edit' },
      subjects: [{ kind: 'User', name: user.name }],
    });
    await delay(100);
    const result = await work(editor);
    await client.delete(Namespace, { name: namespace });
    await delay(3000);
    return result;
  }

  create(kind: AnyKind, object: Json, { isDryRun = false } = {}): Promise<Reply> {
    return this.#send(`POST ${this.#path(kind)}${isDryRun ? dryRun : ''}`, { ...object, status: undefined });
  }

  /** `target` is a name, which a subresource and a query may follow. */
  patch(kind: AnyKind, target: string, patch: Json): Promise<Reply> {
    return this.#send(`PATCH ${this.#path(kind)}/${target}`, patch, mergePatch);
  }

  /** Creates an object, and writes its status if it has one. */
  async write(kind: AnyKind, object: Json): Promise<Reply> {
    const created = await this.create(kind, object);
    if (!object.status || created.status >= 300) return created;
    return this.patch(kind, `${object.metadata.name}/status`, { status: object.status });
  }

  /** Sends an existing object again as dry runs. Returns the status code for each media type. */
  async sendInEachEncoding(kind: AnyKind, object: Json): Promise<Record<string, number>> {
    const url = `${this.#path(kind)}/${object.metadata.name}${dryRun}`;
    const operations = Object.entries(object).map(([name, value]) => ({
      op: 'add',
      path: `/${name}`,
      value,
    }));
    const bodies = {
      'application/json': object,
      [protobufMediaType]: encodeProtobuf(object),
      'application/strategic-merge-patch+json': object,
      'application/apply-patch+yaml': object,
      ...(standsForAllKinds(kind) && {
        'application/yaml': Buffer.from(`---\n${JSON.stringify(object)}`),
        [mergePatch]: object,
        'application/json-patch+json': operations,
      }),
    };
    const codes: Record<string, number> = {};
    for (const [type, body] of Object.entries(bodies))
      if (body)
        codes[type] = (
          await this.#send(`${type.includes('patch') ? 'PATCH' : 'PUT'} ${url}`, body, type)
        ).status;
    return codes;
  }

  /** Sends a dry run to each subresource that discovery lists, except those that connect to a node. */
  async callSubresources(kind: AnyKind, name: string): Promise<void> {
    for (const resource of (await this.#send(`GET ${groupPath(kind)}`)).body.resources) {
      const [plural, subresource] = resource.name.split('/');
      const { verbs } = resource;
      if (plural !== kind.plural || !subresource) continue;
      const target = `${name}/${subresource}${dryRun}`;
      const body = {
        apiVersion: apiVersionOf({ ...kind, ...resource }),
        kind: resource.kind,
        metadata: { name },
      };
      if (!verbs.includes('get')) await this.#send(`POST ${this.#path(kind)}/${target}`, body);
      else if (verbs.includes('patch') && !verbs.includes('create')) await this.patch(kind, target, {});
    }
  }

  #path(kind: AnyKind): string {
    return `${groupPath(kind)}/namespaces/${this.namespace}/${kind.plural}`;
  }

  async #send(request: string, body?: Json, type = 'application/json'): Promise<Reply> {
    noteProgress();
    const [method = '', url = ''] = request.split(' ');
    const response = await this.#cluster.server.handle({
      method,
      url,
      user,
      headers: { 'content-type': type },
      body: Buffer.isBuffer(body) ? body : Buffer.from(JSON.stringify(body) ?? ''),
      signal: new AbortController().signal,
    });
    if (response.status === 500) throw new Error(`${request} as ${type}: ${response.body}`);
    return { status: response.status, body: JSON.parse(String(response.body)) };
  }
}
