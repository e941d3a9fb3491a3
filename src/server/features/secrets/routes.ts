import type { ApiList } from '../../../api/objects.ts';
import { SECRETS, type SecretKeys } from '../../../api/secrets.ts';
import { malformed } from '../../../base/error.ts';
import { textAt } from '../../../model/schema/paths.ts';
import { namespacesWith } from '../../../security/grants.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { type Call, type Endpoint, implement } from '../../http/route.ts';
import { withNamespace } from '../../objects/admission.ts';
import { applyDocument } from '../../objects/objects.ts';
import { presentList } from '../../objects/present.ts';
import { listSecrets, readSecret, removeSecret } from '../../objects/secretDocuments.ts';

export const secretRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(SECRETS, {
    listAllSecret: (call) => list(deps, call),
    listSecret: (call) => list(deps, call),
    readSecret: ({ param }) => readSecret(deps, param('ns'), param('name')),
    replaceSecret: async (call) => {
      const [namespace, name] = [call.param('ns'), call.param('name')];
      const document = withNamespace(call.body, namespace);
      const meta = (field: string): string | undefined => textAt(document, 'metadata', field);
      if (textAt(document, 'kind') !== 'Secret' || meta('name') !== name || meta('namespace') !== namespace)
        throw malformed(`the document is not Secret ${namespace}/${name}`);
      const { outcome } = await applyDocument(deps, document, namespace, {
        by: call.identity,
        dryRun: false,
      });
      noteAudit(call.request, { detail: outcome, skip: outcome === 'unchanged' });
      if (outcome === 'created') call.reply.status(201);
      return readSecret(deps, namespace, name);
    },
    deleteSecret: ({ param }) => removeSecret(deps, param('ns'), param('name')),
  });

async function list(deps: ApiDeps, { param, identity }: Call): Promise<ApiList<SecretKeys>> {
  const namespaces = param('ns') ? [param('ns')] : namespacesWith(identity, 'viewer');
  const lists = await Promise.all((namespaces ?? [undefined]).map((one) => listSecrets(deps, one)));
  return presentList('Secret', lists.flat(), '0', null);
}
