import { BelayError } from '../../../base/error.ts';
import { isDnsLabel } from '../../../model/index.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Call, jsonBody, type Route } from '../../http/route.ts';
import { listDestinations, removeDestination, setDestination, testDestination } from './destinations.ts';
import { DESTINATION_REQUEST, type DestinationRequest } from './settings.ts';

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
      body: jsonBody(DESTINATION_REQUEST),
      answers: { 200: { description: 'The destination' } },
      handle: (call) => setDestination(deps, nameOf(call), call.body as DestinationRequest),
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
