/**
 * A server that a test runs as a task. It is a mutating webhook for ConfigMaps, and an extension API server that
 * greets the user whom the API server names.
 */
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { json } from 'node:stream/consumers';

function review({ uid, object }) {
  if (object.data?.password) return { uid, allowed: false, status: { message: 'put passwords in a Secret' } };
  const patch = [{ op: 'add', path: '/metadata/labels', value: { reviewed: 'true' } }];
  return { uid, allowed: true, patchType: 'JSONPatch', patch: btoa(JSON.stringify(patch)) };
}

async function respond(request) {
  if (request.url.startsWith('/review')) {
    const { apiVersion, kind, request: admission } = await json(request);
    return { apiVersion, kind, response: review(admission) };
  }
  if (request.url.endsWith('/greeting')) return { hello: request.headers['x-remote-user'] };
  return {
    apiVersion: 'v1',
    kind: 'APIResourceList',
    groupVersion: 'greetings.example.com/v1',
    resources: [],
  };
}

const tls = { cert: readFileSync('/tls/tls.crt'), key: readFileSync('/tls/tls.key') };
createServer(tls, async (request, response) => {
  response.setHeader('content-type', 'application/json');
  response.end(JSON.stringify(await respond(request)));
}).listen(8443);
