/**
 * MutatingWebhookConfiguration (admissionregistration.k8s.io/v1): webhooks that may modify objects before
 * they are stored.
 */

import type { Static } from 'typebox';
import { defineKind } from '../define-kind.ts';
import { exactlyOneOf } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import { closedObject, objectShape, withDefault } from '../shapes.ts';
import { webhookCauses, webhookColumns, webhookFields, webhooksOf } from './webhook.ts';

const description = 'Configures admission webhooks that may modify an object before it is stored.';

const webhookShape = closedObject({
  ...webhookFields,
  reinvocationPolicy: withDefault(
    exactlyOneOf(
      ['Never', 'IfNeeded'],
      'Whether to call the webhook again if the object was modified after the first call.',
    ),
    'Never',
  ),
});

const configurationShape = objectShape(names.MutatingWebhookConfiguration, description, {
  webhooks: webhooksOf(webhookShape),
});

export type MutatingWebhook = Static<typeof webhookShape>;
export type MutatingWebhookConfiguration = Static<typeof configurationShape>;

export const mutatingWebhookConfigurationKind = defineKind<MutatingWebhookConfiguration>({
  ...names.MutatingWebhookConfiguration,
  schema: configurationShape,
  columns: webhookColumns,
  strategy: { validate: ({ webhooks }) => webhookCauses(webhooks) },
});
