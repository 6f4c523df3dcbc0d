/** The dispatch table from verb and subresource to handler, shared by all kinds. */

import { type KindNames, names } from '../../kinds/names.ts';
import { workflowActions } from '../../kinds/workflows/workflow-state.ts';
import type { Verb } from '../access/authorize.ts';
import { withConnectAdmission, withPostAdmission } from '../admission/reviews/subresources.ts';
import type { Call, VerbFunction } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { applyObject, applyOr, applyScale } from './apply.ts';
import { jsonBody } from './body.ts';
import { createObject } from './create.ts';
import { deleteCollection, deleteObject } from './delete.ts';
import { evict } from './eviction.ts';
import { getObject } from './get.ts';
import { imagePeers } from './image-peers.ts';
import { listObjects } from './list.ts';
import { taskLog } from './log.ts';
import { removeNode } from './node-removal.ts';
import { bindTask } from './plan.ts';
import { proxyToNode, proxyToService, proxyToTask } from './proxy.ts';
import { patchResize, updateResize } from './resize.ts';
import { getScale, noteDemand, patchScale, updateScale } from './scale.ts';
import { sendMessage, streamMessages, taskAttach, taskExec, taskPortForward } from './stream.ts';
import { createToken } from './token.ts';
import { finalizeNamespace, patchObject, updateObject } from './update.ts';
import { watchObjects } from './watch.ts';
import { workflowActionHandlers } from './workflow-actions.ts';

type Verbs = Partial<Record<Verb, VerbFunction>>;

const patchOrApply = applyOr(applyObject, patchObject);
const objectVerbs: Verbs = {
  get: getObject,
  list: listObjects,
  watch: watchObjects,
  create: createObject,
  update: updateObject,
  patch: patchOrApply,
  delete: deleteObject,
  deletecollection: deleteCollection,
};
const statusVerbs: Verbs = { get: getObject, update: updateObject, patch: patchOrApply };
const fieldVerbs: Verbs = { get: getObject, update: updateObject, patch: patchObject };
const scaleVerbs: Verbs = { get: getScale, update: updateScale, patch: applyOr(applyScale, patchScale) };
const tokenRequest = { group: 'authentication.k8s.io', version: 'v1', kind: 'TokenRequest' };
const eviction = { group: 'policy', version: 'v1', kind: 'Eviction' };
const binding = { group: '', version: 'v1', kind: 'Binding' };
const everyMethod = (handle: VerbFunction): Verbs => ({
  get: handle,
  create: handle,
  update: handle,
  patch: handle,
  delete: handle,
});

const ownSubresources: [KindNames, Record<string, Verbs>][] = [
  [
    names.Task,
    {
      binding: { create: withPostAdmission(binding, bindTask, jsonBody) },
      ephemeralcontainers: fieldVerbs,
      eviction: { create: withPostAdmission(eviction, evict, jsonBody) },
      resize: { get: getObject, update: updateResize, patch: patchResize },
      log: { get: taskLog },
      exec: { create: withConnectAdmission(taskExec) },
      attach: { create: withConnectAdmission(taskAttach) },
      messages: { get: streamMessages, create: sendMessage },
      portforward: { create: withConnectAdmission(taskPortForward) },
      proxy: everyMethod(withConnectAdmission(proxyToTask)),
    },
  ],
  [
    names.Node,
    {
      proxy: { get: withConnectAdmission(proxyToNode) },
      removal: { create: removeNode },
      imagepeers: { get: imagePeers },
    },
  ],
  [
    names.Workflow,
    Object.fromEntries(workflowActions.map((one) => [one, { create: workflowActionHandlers[one] }])),
  ],
  [names.CertificateSigningRequest, { approval: fieldVerbs }],
  [names.Job, { demand: { create: noteDemand } }],
  [names.Namespace, { finalize: { update: finalizeNamespace } }],
  [names.Service, { proxy: everyMethod(withConnectAdmission(proxyToService)) }],
  [names.ServiceAccount, { token: { create: withPostAdmission(tokenRequest, createToken, jsonBody) } }],
];
const subresourcesByKind = new Map(
  ownSubresources.map(([kind, own]) => [kindId(kind), new Map(Object.entries(own))]),
);

export function verbFor({ served, path, verb }: Call): VerbFunction | 'no such subresource' | 'no such verb' {
  if (path.subresource === undefined && served.kind.verbs?.includes(verb) === false) return 'no such verb';
  const verbs = verbsOf(served.kind, path.subresource);
  return verbs ? (verbs[verb] ?? 'no such verb') : 'no such subresource';
}

function verbsOf(kind: Call['served']['kind'], subresource: string | undefined): Verbs | undefined {
  if (subresource === undefined) return objectVerbs;
  if (subresource === 'status') return kind.statusSubresource ? statusVerbs : undefined;
  if (subresource === 'scale') return kind.scale ? scaleVerbs : undefined;
  return subresourcesByKind.get(kindId(kind))?.get(subresource);
}
