/** The REST routes that manage programmatic API keys. */
import { z } from 'zod';
import { shortText } from '../../../api/projects.ts';
import { BelayError } from '../../../base/error.ts';
import { labelText } from '../../../model/schema/fields.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { jsonBody, type Route } from '../../http/route.ts';
import { createKey, ensureOrganization, listKeys, readKey, revokeKey } from './keys.ts';

const NEW_KEY = z.strictObject({
  description: shortText,
  organization: shortText
    .nullable()
    .default('default')
    .describe('Name or id of the organisation, which is created if needed; null for a global key.'),
  namespaces: z.array(labelText('default')).min(1).nullable().default(null),
  readOnly: z.boolean().default(false),
});

export function apiKeyRoutes(deps: ApiDeps): readonly Route[] {
  const base = { tag: 'access', role: 'admin', path: '/api/v1/api-keys' } as const;
  return [
    {
      ...base,
      method: 'POST',
      id: 'createApiKey',
      summary: 'Create a key for the Ops Manager API; the private key is shown only once',
      body: jsonBody(NEW_KEY),
      answers: { 200: { description: 'publicKey, privateKey, orgId' } },
      handle: async ({ body, request }) => {
        const { organization, ...settings } = body as z.output<typeof NEW_KEY>;
        const orgId = organization === null ? null : (await ensureOrganization(deps.store, organization)).id;
        const key = await createKey(deps, { orgId, ...settings });
        noteAudit(request, {
          target: `ApiKey/${key.publicKey}`,
          detail: JSON.stringify({ orgId, ...settings }),
        });
        return key;
      },
    },
    {
      ...base,
      method: 'GET',
      id: 'listApiKeys',
      summary: 'List the keys of the Ops Manager API without their private keys',
      answers: { 200: { description: 'Keys' } },
      handle: async () => ({ items: await listKeys(deps.store) }),
    },
    {
      ...base,
      method: 'DELETE',
      path: `${base.path}/{id}`,
      id: 'revokeApiKey',
      summary: 'Revoke a key of the Ops Manager API by its public key',
      answers: { 204: { description: 'Revoked' } },
      handle: async (call) => {
        const publicKey = call.param('id');
        if ((await readKey(deps, publicKey)) === null)
          throw new BelayError('NotFound', `API key ${publicKey} does not exist`, {
            retry: 'never',
            fix: 'see: belay api-key list',
          });
        await revokeKey(deps, publicKey);
        noteAudit(call.request, { target: `ApiKey/${publicKey}` });
        return call.reply.status(204).send();
      },
    },
  ];
}
