import type { ApiList, ApiObject } from '../../../api/objects.ts';
import type { Finding } from './taskFindings.ts';

const NAMED_HOSTS = 5;

/** One finding for each distinct warning of the connected hosts. */
export function hostFindings({ items }: ApiList<ApiObject<'Host'>>): readonly Finding[] {
  const warnings = items.flatMap(({ metadata, status }) => {
    const { connected, findings = [] } = status ?? {};
    return connected ? findings.map((warning) => ({ ...warning, host: metadata.name })) : [];
  });
  return [...Map.groupBy(warnings, ({ message }) => message).values()].flatMap((same) => {
    const names = same.slice(0, NAMED_HOSTS).map(({ host }) => host);
    const more = same.length > NAMED_HOSTS ? ` and ${same.length - NAMED_HOSTS} more` : '';
    return same.slice(0, 1).map(
      ({ code, message, fix }): Finding => ({
        level: code === 'PublicRoutes' ? 'problem' : 'warning',
        about: code === 'StartupWarning' ? 'mongod' : 'host',
        message: `${names.join(', ')}${more}: ${message}`,
        fix,
      }),
    );
  });
}
