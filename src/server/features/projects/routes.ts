import { API_KEYS } from '../../../api/projects.ts';
import { notFound } from '../../../base/error.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { type Endpoint, implement } from '../../http/route.ts';
import { createKey, ensureOrganization, listKeys, readKey, revokeKey } from './keys.ts';

export const apiKeyRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(API_KEYS, {
    createApiKey: async ({ body, request }) => {
      const { organization, ...settings } = body;
      const orgId = organization === null ? null : (await ensureOrganization(deps.store, organization)).id;
      const key = await createKey(deps, { orgId, ...settings });
      noteAudit(request, {
        target: `ApiKey/${key.publicKey}`,
        detail: JSON.stringify({ orgId, ...settings }),
      });
      return key;
    },
    listApiKeys: async () => ({ items: await listKeys(deps.store) }),
    revokeApiKey: async (call) => {
      const publicKey = call.param('id');
      if ((await readKey(deps, publicKey)) === null)
        throw notFound(`API key ${publicKey} does not exist`, 'see: belay api-key list');
      await revokeKey(deps, publicKey);
      noteAudit(call.request, { target: `ApiKey/${publicKey}` });
    },
  });
