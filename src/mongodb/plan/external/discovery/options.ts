/** Which server options a takeover carries over. The values of the others may be secret, and are never shown. */
import { equalValues } from '../../../../base/equal.ts';
import { MIB } from '../../../../base/units.ts';
import { isHarmlessOption } from '../../../../model/harmlessOptions.ts';
import { API_VERSION, validate } from '../../../../model/index.ts';
import { managedKey } from '../../../../model/managedKeys.ts';
import { OPLOG_SIZE } from '../../../../model/serverOptions.ts';
import type { Finding } from '../../../../protocol/discovery.ts';
import { type Survey, warning } from './types.ts';

const FIELD = 'spec.additionalMongodConfig';
const ALLOWLIST = /^security\.clusterIpSource/;
const ENCRYPTION = /^security\.(enableEncryption|encryption|kmip|vault)/;
/** Managed options whose loss changes who can connect, or where data is. The others are paths and ports. */
const NOTABLE = /^(net\.(tls|ssl)\.(CRLFile|allowInvalid|clusterCAFile)|storage\.inMemory)/;

export function carriedOptions(
  { reference, servers }: Survey,
  spec: Readonly<Record<string, unknown>>,
): { readonly config: Readonly<Record<string, unknown>>; readonly findings: readonly Finding[] } {
  const { options, oplogBytes } = reference;
  const candidates = new Map([...options].filter(([key]) => isHarmlessOption(key) && !ALLOWLIST.test(key)));
  // replSetResizeOplog does not change the startup option.
  if (candidates.has(OPLOG_SIZE) && oplogBytes !== null)
    candidates.set(OPLOG_SIZE, Math.ceil(oplogBytes / MIB));
  const { problems } = validate({
    apiVersion: API_VERSION,
    kind: 'MongoDB',
    metadata: { name: 'discovered' },
    spec: { ...spec, additionalMongodConfig: Object.fromEntries(candidates) },
  });
  const carried = [...candidates].filter(([key]) => !problems.some(({ path }) => path === `${FIELD}.${key}`));
  const config = Object.fromEntries(carried);
  const all = servers.flatMap(({ details }) => (details === null ? [] : [details.options]));
  const keys = [...new Set(all.flatMap((each) => [...each.keys()]))].filter(
    (key) => managedKey(key) === undefined || NOTABLE.test(key),
  );
  const differs = (key: string): boolean => all.some((each) => !equalValues(each.get(key), options.get(key)));
  const findings = keys.flatMap((key): readonly Finding[] => {
    if (!Object.hasOwn(config, key)) return [lostOption(key)];
    const message = `${key} differs between the members; the document has the primary's value`;
    return differs(key) ? [warning('OptionDiffers', message, `change it in ${FIELD} if needed`)] : [];
  });
  return { config, findings };
}

function lostOption(key: string): Finding {
  if (ALLOWLIST.test(key))
    return warning(
      'OptionNotCarried',
      `${key} is not carried over, and may keep the new members from joining`,
      `add the addresses of Belay's hosts to it on every member, and copy it to ${FIELD}`,
    );
  if (ENCRYPTION.test(key))
    return warning(
      'OptionNotCarried',
      `${key} is not carried over, so the new members would store the data unencrypted`,
      `use encrypted disks, or a Percona Server release with its encryption options in ${FIELD}`,
    );
  const fix =
    managedKey(key)?.instead ?? `if you need it, add it to ${FIELD}; files must exist on every host`;
  return warning('OptionNotCarried', `${key} is not carried over`, fix);
}
