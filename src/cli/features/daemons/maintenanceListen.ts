import { usage } from '../../../base/error.ts';
import { parseAddress } from '../../../server/core/address.ts';
import type { ServerOptions } from '../../../server/start.ts';

/** The maintenance options of `belay server` and `belay up`. */
export interface MaintenanceListen {
  readonly maintenanceListen?: string;
  readonly maintenanceCompat?: boolean;
  readonly maintenanceTopology?: string;
  readonly maintenanceScope?: readonly string[];
  readonly maintenanceStepDown?: boolean;
  readonly maintenanceLegacyNames?: boolean;
  readonly maintenanceTenants?: boolean;
  readonly maintenancePriority?: number;
  readonly maintenanceMaxUnavailable?: string;
}

/** Converts the command-line options to server options. */
export function maintenanceOf(
  options: MaintenanceListen,
): Pick<ServerOptions, 'maintenance' | 'maintenancePriority' | 'maintenanceLimit'> {
  const { maintenanceListen: at, maintenanceCompat: compat = false, maintenanceTopology: topology } = options;
  const { maintenancePriority, maintenanceMaxUnavailable: limit } = options;
  const own = {
    ...(maintenancePriority === undefined ? {} : { maintenancePriority }),
    ...(limit === undefined ? {} : { maintenanceLimit: parseLimit(limit) }),
  };
  const settings = {
    ...(options.maintenanceScope === undefined ? {} : { scopes: parseScopes(options.maintenanceScope) }),
    ...(options.maintenanceStepDown === true ? { stepDown: true } : {}),
    ...(options.maintenanceLegacyNames === true ? { legacyNames: true } : {}),
    ...(options.maintenanceTenants === true ? { tenants: true } : {}),
  };
  if (at === undefined && Object.keys(settings).length > 0)
    throw usage(
      '--maintenance-legacy-names, --maintenance-scope, --maintenance-step-down and --maintenance-tenants apply only to the gRPC endpoint',
      'add --maintenance-listen HOST:PORT',
    );
  if (at === undefined) return own;
  return {
    ...own,
    maintenance: {
      ...parseAddress(at),
      compat,
      ...settings,
      ...(topology === undefined ? {} : { topology }),
    },
  };
}

function parseLimit(text: string): ServerOptions['maintenanceLimit'] {
  const [, nodes, percent] = /^(?:([1-9]\d{0,8})(?:,(?=.)|$))?(?:(100|[1-9]\d?)%)?$/.exec(text) ?? [];
  if (nodes === undefined && percent === undefined)
    throw usage(
      `--maintenance-max-unavailable ${text} is not a limit`,
      'use a positive number (5), a percentage up to 100 (10%), or both (5,10%)',
    );
  return { nodes: Number(nodes ?? 0), percent: Number(percent ?? 0) };
}

type Scopes = NonNullable<NonNullable<ServerOptions['maintenance']>['scopes']>;

function parseScopes(texts: readonly string[]): Scopes {
  const seen = new Set<string | undefined>();
  return texts.map((text) => {
    const match = /^(?:(.+)=)?(?:topology\/([^/]+)|mongodb(?:\/([^/]+\/[^/]+))?)$/.exec(text);
    if (match === null)
      throw usage(
        `--maintenance-scope ${text} is not a scope`,
        'use mongodb, mongodb/NAMESPACE/NAME or topology/NAME, optionally after TOKEN_NAME=',
      );
    const [, token, topology, managed = null] = match;
    if (seen.has(token))
      throw usage(`--maintenance-scope is given twice for ${token ?? 'the endpoint'}`, 'remove one of them');
    seen.add(token);
    return {
      ...(token === undefined ? {} : { token }),
      ...(topology === undefined ? { managed } : { topology }),
    };
  });
}
