import { MINUTE } from '../../base/units.ts';
import type { Tokens } from '../../security/tokens.ts';

const LINK_LIFE = 15 * MINUTE;

/** A single-use link with the rights of an API token. Its secret is in the fragment, which proxies and link previews do not see. */
export async function createSignInLink(
  tokens: Tokens,
  apiToken: string,
): Promise<{ readonly path: string; readonly expiresAt: string }> {
  const { id, name, grants } = (await tokens.identify(apiToken, 'api')).identity;
  const link = await tokens.createBrowserToken({
    kind: 'link',
    name,
    grants,
    parent: id,
    validFor: LINK_LIFE,
  });
  return { path: `/#sign-in=${link.token.reveal()}`, expiresAt: new Date(link.expiresAt ?? 0).toISOString() };
}
