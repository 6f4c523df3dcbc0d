/**
 * ValidatingWebhookConfiguration (admissionregistration.k8s.io/v1): webhooks that may reject an object before
 * it is stored.
 */
import type { Static } from 'typebox';
import { defineKind } from '../define-kind.ts';
import { names } from '../names.ts';
import { closedObject, objectShape } from '../shapes.ts';
import { webhookCauses, webhookColumns, webhookFields, webhooksOf } from './webhook.ts';

const description = 'Configures admission webhooks that accept or reject an object before it is stored.';

const configurationShape = objectShape(names.ValidatingWebhookConfiguration, description, {
  webhooks: webhooksOf(closedObject(webhookFields)),
});

export type ValidatingWebhookConfiguration = Static<typeof configurationShape>;

export const validatingWebhookConfigurationKind = defineKind<ValidatingWebhookConfiguration>({
  ...names.ValidatingWebhookConfiguration,
  schema: configurationShape,
  columns: webhookColumns,
  strategy: { validate: ({ webhooks }) => webhookCauses(webhooks) },
});
