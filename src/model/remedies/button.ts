/** The console's button or link for a remedy, as data. */

type TextField =
  | 'member'
  | 'host'
  | 'field'
  | 'patch'
  | 'collection'
  | 'storage'
  | 'backup'
  | 'time'
  | 'position'
  | 'since'
  | 'until'
  | 'restore'
  | 'operation';

/** The fields of a remedy in a status, or of a fix in the production checklist. */
export type Offer = { readonly [Field in TextField]?: string | undefined } & {
  readonly avoidHosts?: readonly string[] | undefined;
  readonly avoidDomains?: readonly string[] | undefined;
};

/** `edit` excludes a database that Kubernetes manages. `installation` is the operator role in all namespaces, and `admin` the admin role there. */
export type Needs = 'operate' | 'edit' | 'installation' | 'admin';

type Route =
  | `PATCH namespaces/{ns}/${'backupstorages' | 'hosts'}/{name}`
  | `DELETE namespaces/{ns}/${'restores' | 'hosts'}/{name}`
  | `POST namespaces/{ns}/${'operations' | 'backups'}/{name}/cancel`
  | 'POST namespaces/{ns}/backupstorages/{name}/approval';

interface Content {
  readonly body?: object;
  readonly query?: object;
}

export type Button = { readonly title: string; readonly needs: Needs } & (
  | { readonly kind: 'Link'; readonly href: string }
  /** A link to a tab of the database. */
  | { readonly kind: 'Tab'; readonly tab: string; readonly query?: Readonly<Record<string, string>> }
  | { readonly kind: 'Operation' | 'Restore'; readonly spec: object }
  | { readonly kind: 'Patch'; readonly patch: object }
  /** It has no plan, so a dialog repeats the remedy. */
  | { readonly kind: 'Request'; readonly route: Route; readonly input: Content & { readonly params: object } }
  | { readonly kind: 'Backup' | 'Storage' | 'Drill' | 'Deletion' | 'CaRotation' | 'Failover' }
);

export const operationButton = (title: string, spec: object, needs: Needs = 'operate'): Button => ({
  kind: 'Operation',
  title,
  spec,
  needs,
});

export const link = (title: string, href: string, needs: Needs): Button => ({
  kind: 'Link',
  title,
  href,
  needs,
});

export const tab = (
  title: string,
  tab: string,
  needs: Needs,
  query?: Readonly<Record<string, string>>,
): Button => ({ kind: 'Tab', title, tab, needs, ...(query && { query }) });

export const request = (
  title: string,
  needs: Needs,
  route: Route,
  [ns, name = '']: readonly [namespace: string, name: string | undefined],
  content: Content = {},
): Button => ({ kind: 'Request', title, needs, route, input: { params: { ns, name }, ...content } });

export function editSpecButton(
  { field, patch, storage }: Offer,
  { namespace }: { readonly namespace: string },
): Button {
  if (field === 'spec.maintenance.acknowledgedAdvisories')
    return tab('Open the advisories', 'advisories', 'edit');
  if (patch === undefined)
    return storage === undefined
      ? tab('Edit the configuration', 'configuration', 'edit')
      : link('Open the storages', `/storages?namespace=${namespace}`, 'edit');
  const body: object = JSON.parse(patch);
  return storage === undefined
    ? { kind: 'Patch', title: 'Review the change', patch: body, needs: 'edit' }
    : request(
        `Change storage ${storage}`,
        'edit',
        'PATCH namespaces/{ns}/backupstorages/{name}',
        [namespace, storage],
        { body },
      );
}
