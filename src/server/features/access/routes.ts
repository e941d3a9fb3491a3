import { TOKENS } from '../../../api/access.ts';
import { check, notFound } from '../../../base/error.ts';
import { HOUR, SECOND } from '../../../base/units.ts';
import { parseGrants, strongestRole } from '../../../security/grants.ts';
import { isDisabled } from '../../../security/tokens.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { type Endpoint, implement } from '../../http/route.ts';
import { readKey, setKeyDisabled } from '../projects/keys.ts';

export const tokenRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(TOKENS, {
    createToken: async ({ body: { name, role, namespaces, ttlSeconds }, request }) => {
      const validFor = ttlSeconds === undefined ? null : ttlSeconds * SECOND;
      const made = await deps.tokens.createApiToken({ name, role, namespaces, validFor });
      noteAudit(request, { target: `Token/${made.id}` });
      return { id: made.id, token: made.token.reveal(), expiresAt: iso(made.expiresAt) };
    },
    listTokens: async ({ query }) => ({
      items: (await deps.tokens.list(query('sessions') ? 'session' : 'api')).map((token) => ({
        id: token.id,
        name: token.name,
        role: strongestRole(Object.values(parseGrants(token.role))),
        grants: parseGrants(token.role),
        createdAt: new Date(token.createdAt).toISOString(),
        expiresAt: iso(token.expiresAt),
        ...(isDisabled(token) && { disabled: true as const }),
      })),
    }),
    revokeToken: async (call) => {
      const id = call.param('id');
      const row = /^[0-9a-f]+$/.test(id) ? await deps.store.getToken(id) : null;
      if (row === null) throw notFound(`token ${id} does not exist`, 'see: belay token list');
      noteAudit(call.request, { target: `Token/${id}`, detail: `name=${row.name}` });
      await deps.tokens.revoke(id);
    },
    confirmToken: async ({ param, request }) => {
      const id = param('id');
      const row = /^[0-9a-f]+$/.test(id) ? await deps.store.getToken(id) : null;
      if (row?.kind === 'api') {
        noteAudit(request, { target: `Token/${id}`, detail: `name=${row.name}` });
        return deps.store.enableToken(id);
      }
      const found = await readKey(deps, id);
      if (found === null)
        throw notFound(
          `no API token or API key has the id ${id}`,
          'see: belay token list, and belay api-key list',
        );
      noteAudit(request, { target: `ApiKey/${id}` });
      await setKeyDisabled(deps.store, found.key, false);
    },
    createJoinToken: async ({ body: { host = '*', ttlSeconds }, identity, request }) => {
      const made = await deps.createJoinToken(
        host,
        ttlSeconds === undefined ? HOUR : ttlSeconds * SECOND,
        identity?.id,
      );
      noteAudit(request, { target: `Token/${made.id}` });
      return made;
    },
    whoAmI: ({ identity }) => {
      check(identity !== null, 'access', 'the route needs a token');
      return identity;
    },
  });

const iso = (time: number | null): string | null => (time === null ? null : new Date(time).toISOString());
