/**
 * The routes about one object of any kind, which the query parameters `type`, `namespace` and `name` select.
 * Their responses are never cached.
 *
 *   GET  /kinds                  the kinds that the cluster serves
 *   GET  /object/yaml            {yaml, editable}: the whole object, and the part that users write
 *   GET  /object/versions        its history; with brief=true, only the last few versions
 *   GET  /object/diagnosis       the answer of `gantry why`
 *   GET  /object/secret?key=…    one value of a Secret; no other route returns these
 *   POST /object/edit            EditRequest → EditReview
 */
import { isUtf8 } from 'node:buffer';
import { Secret } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { type HttpServer, queryOf } from '../../../client/transport/http-server.ts';
import type { Clock } from '../../../lib/clock.ts';
import { toYaml } from '../../../operations/apply/yaml-text.ts';
import type { Located } from '../../../operations/objects/object-source.ts';
import { shownName } from '../../../operations/objects/resource-names.ts';
import { diagnose } from '../../../operations/why/diagnose.ts';
import type { Diagnosis } from '../../protocol/http.ts';
import type { ObjectAddress } from '../../protocol/kinds.ts';
import { type Authenticator, keyOf } from '../authenticator.ts';
import { fieldsIn, optionalText, requiredText } from '../request-fields.ts';
import type { Viewer } from '../viewer.ts';
import { editablePart, shownObject } from './shown-object.ts';
import { recentVersions, versionCounts } from './versions.ts';

export const editPath = '/object/edit';
/** An edit contains the object twice, and YAML is longer than the stored JSON. */
const maxEditBytes = 8 * 1024 * 1024;

type Fields = Record<string, unknown>;

export function serveObjectRoutes(server: HttpServer, authenticator: Authenticator, clock: Clock): void {
  const serve = (
    path: string,
    answer: (viewer: Viewer, object: Located, fields: Fields) => Promise<object>,
  ) =>
    server.get(path, async (request) => {
      const viewer = await authenticator.viewerOf(keyOf(request));
      const fields = Object.fromEntries(queryOf(request));
      return answer(viewer, await viewer.kinds.locate(addressIn(fields)), fields);
    });
  server.get('/kinds', async (request) => (await authenticator.viewerOf(keyOf(request))).kinds.list());
  serve('/object/yaml', async ({ client }, { resource, key }) => {
    const object = shownObject(await client.get(resource, key));
    return { yaml: toYaml(object), editable: toYaml(editablePart(object)) };
  });
  serve('/object/versions', ({ client }, located, fields) =>
    recentVersions(client, located, versionCounts[fields['brief'] === 'true' ? 'brief' : 'full']),
  );
  serve(
    '/object/diagnosis',
    ({ client, kinds }, { resource, key: { name, namespace } }): Promise<Diagnosis> => {
      const reference = { group: resource.group, kind: resource.kind, name, text: shownName(resource, name) };
      return diagnose(reference, {
        client,
        clock,
        discovery: kinds.discovery,
        namespace: namespace ?? 'default',
      });
    },
  );
  serve('/object/secret', secretValue);
  server.post<{ Body: string | undefined }>(
    editPath,
    // Authenticate before the body is read, so that anonymous callers cannot make the server buffer a large body.
    {
      bodyLimit: maxEditBytes,
      onRequest: async (request) => void (await authenticator.viewerOf(keyOf(request))),
    },
    async (request) => {
      const fields = fieldsIn(request.body ?? '');
      const edit = {
        ...addressIn(fields),
        original: requiredText(fields, 'original'),
        edited: optionalText(fields, 'edited') ?? '',
        apply: optionalText(fields, 'apply'),
      };
      // Import the edit module on demand, because it needs the schemas, which are slow to load.
      const { editObject } = await import('./edit.ts');
      return editObject(await authenticator.viewerOf(keyOf(request)), edit, clock);
    },
  );
}

async function secretValue({ client }: Viewer, secret: Located, fields: Fields): Promise<object> {
  const key = requiredText(fields, 'key');
  const { data = {} } = await client.get(Secret, secret.key);
  if (!Object.hasOwn(data, key))
    throw new ApiError('NotFound', `Secret "${secret.key.name}" has no key ${JSON.stringify(key)}`);
  const bytes = Buffer.from(data[key]!, 'base64');
  return isUtf8(bytes) ? { value: bytes.toString() } : { value: data[key], isBase64: true };
}

function addressIn(fields: Fields): ObjectAddress {
  return {
    type: requiredText(fields, 'type'),
    namespace: optionalText(fields, 'namespace'),
    name: requiredText(fields, 'name'),
  };
}
