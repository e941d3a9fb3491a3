/** Routes for notification destinations. Each needs the admin role for the whole installation. */
import { z } from 'zod';
import { BelayError } from '../../base/error.ts';
import { secret } from '../../base/secret.ts';
import { isDnsLabel } from '../../model/index.ts';
import { WEBHOOK_FORMATS } from '../../protocol/notifications.ts';
import type { ApiDeps } from '../deps.ts';
import { type Call, jsonBody, type Route } from '../rest/routes.ts';
import { listDestinations, removeDestination, setDestination, testDestination } from './destinations.ts';

const DESTINATION = z.strictObject({
  url: z
    .string({ error: 'is required: the URL of the webhook' })
    .max(2048, { error: 'must have at most 2048 characters' })
    .refine((text) => /^https?:\/\/\S+$/i.test(text) && URL.canParse(text), {
      error: 'must be an http or https URL',
    })
    .describe('Stored encrypted, and never returned.'),
  format: z
    .enum(WEBHOOK_FORMATS, { error: `must be one of ${WEBHOOK_FORMATS.join(', ')}` })
    .optional()
    .describe('Defaults to slack for hooks.slack.com, and otherwise to generic.'),
  namespaces: z
    .array(z.string().refine((text) => isDnsLabel(text), { error: 'must be the name of a namespace' }))
    .min(1, { error: 'must not be empty; omit it for the whole installation' })
    .max(100, { error: 'must have at most 100 entries' })
    .optional()
    .describe('Report only the databases of these namespaces.'),
});

function nameOf(call: Call): string {
  const name = call.param('name');
  if (isDnsLabel(name)) return name;
  throw new BelayError('Malformed', 'the name of a destination must be a DNS label', {
    retry: 'never',
    fix: 'use at most 63 lower-case letters, digits and dashes',
  });
}

export function notificationRoutes(deps: ApiDeps): readonly Route[] {
  const path = '/api/v1/notification-destinations';
  const base = { tag: 'NotificationDestination', role: 'admin' as const };
  return [
    {
      ...base,
      method: 'GET',
      path,
      id: 'listNotificationDestinations',
      summary: 'List notification destinations with their delivery state, without their URLs',
      answers: { 200: { description: 'Destinations' } },
      handle: async () => ({ items: await listDestinations(deps) }),
    },
    {
      ...base,
      method: 'PUT',
      path: `${path}/{name}`,
      id: 'setNotificationDestination',
      summary: 'Create or replace a notification destination',
      body: jsonBody(DESTINATION),
      answers: { 200: { description: 'The destination' } },
      handle: (call) => {
        const { url, format, namespaces } = call.body as z.infer<typeof DESTINATION>;
        return setDestination(deps, nameOf(call), secret(url), {
          format: format ?? (new URL(url).hostname === 'hooks.slack.com' ? 'slack' : 'generic'),
          ...(namespaces && { namespaces }),
        });
      },
    },
    {
      ...base,
      method: 'DELETE',
      path: `${path}/{name}`,
      id: 'deleteNotificationDestination',
      summary: 'Delete a notification destination and its undelivered notifications',
      answers: { 204: { description: 'Gone' } },
      handle: async (call) => {
        await removeDestination(deps, nameOf(call));
        return call.reply.status(204).send();
      },
    },
    {
      ...base,
      method: 'POST',
      path: `${path}/{name}/test`,
      id: 'testNotificationDestination',
      summary: 'Send a test notification',
      answers: { 200: { description: 'delivered, message' } },
      handle: (call) => testDestination(deps, nameOf(call)),
    },
  ];
}
