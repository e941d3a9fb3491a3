/** Finds and revokes the tokens and API keys of a lock-out. */

import { notFound } from '../../../base/error.ts';
import type { ApiDeps } from '../../deps.ts';
import { readKey, revokeKey } from '../projects/keys.ts';
import type { Subject } from './activity.ts';

export interface FoundToken extends Subject {
  readonly target: string;
  /** Null if it is revoked already. */
  readonly revoke: (() => Promise<void>) | null;
}

/** The audit log still knows a revoked token, so its secrets can be replaced later. */
export async function findToken(deps: ApiDeps, id: string): Promise<FoundToken> {
  const target = `Token/${id}`;
  const row = await deps.store.getToken(id);
  if (row !== null)
    return { id, target, name: row.name, createdAt: row.createdAt, revoke: () => deps.tokens.revoke(id) };
  const found = await readKey(deps, id);
  if (found !== null)
    return {
      id,
      target: `ApiKey/${id}`,
      name: found.key.description,
      createdAt: 0,
      revoke: () => revokeKey(deps, id),
    };
  for (const former of [target, `ApiKey/${id}`]) {
    const records = await deps.store.audit({ type: 'change', target: former, limit: 100 });
    const revoked = records.find(({ action }) => ['lockOut', 'revokeToken', 'revokeApiKey'].includes(action));
    if (revoked !== undefined)
      return { id, target: former, name: revoked.detail.replace(/^name=/, ''), createdAt: 0, revoke: null };
  }
  throw notFound(`no token or API key has the id ${id}`, 'see: belay access');
}
