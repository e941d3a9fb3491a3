const SYSTEM_DATABASES: readonly string[] = ['admin', 'config', 'local'];

/** Names the first application database on which the user has a role. Without one, a driver uses `test`, which the user may not read. */
export function withDefaultDatabase(uri: string, roles: readonly { readonly db: string }[]): string {
  const name = roles.find(({ db }) => !SYSTEM_DATABASES.includes(db))?.db;
  return name === undefined ? uri : uri.replace('/?', `/${encodeURIComponent(name)}?`);
}
