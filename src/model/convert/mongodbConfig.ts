import { flattenConfig, keyPath, nestConfig, unclearKeyProblems } from '../mongodb/managedKeys.ts';
import { isMap, type Loose } from '../schema/paths.ts';
import type { Conversion } from './conversion.ts';

const TLS_MODES: Readonly<Record<string, string>> = {
  disabled: 'disabled',
  allowSSL: 'allowTLS',
  preferSSL: 'preferTLS',
  requireSSL: 'requireTLS',
  allowTLS: 'allowTLS',
  preferTLS: 'preferTLS',
  requireTLS: 'requireTLS',
};

/** Options that are common in operator resources and that Belay's agent manages itself. */
const IGNORED_SETTINGS = [
  'systemlog.logappend',
  'systemlog.destination',
  'systemlog.path',
  'systemlog.logrotate',
  'processmanagement.fork',
  'processmanagement.pidfilepath',
  'processmanagement.timezoneinfo',
];

/** The TLS mode that one `additionalMongodConfig` sets, if any, and the path of that option. */
export interface TlsSetting {
  readonly path: string;
  readonly mode?: string;
}

/** Converts an `additionalMongodConfig` with dotted or nested keys. The port and TLS mode move to their own fields. */
export function convertConfig(config: unknown, path: string, conversion: Conversion): TlsSetting {
  let tls: TlsSetting = { path: `${path}.net.tls.mode` };
  if (!isMap(config)) return tls;
  // Duplicates can only be detected before the keys are normalised.
  for (const { key, message } of unclearKeyProblems(config)) conversion.problem(keyPath(path, key), message);
  const rest: Record<string, unknown> = {};
  for (const [key, value] of flattenConfig(config)) {
    const name = key.toLowerCase();
    const where = `${path}.${key}`;
    if (name === 'net.port' && path === 'additionalMongodConfig') {
      conversion.set('port', value, where);
      conversion.mapped(where, 'became spec.port');
    } else if (name === 'net.tls.mode' || name === 'net.ssl.mode') {
      tls = readTlsMode(value, where, tls, conversion);
    } else if (IGNORED_SETTINGS.includes(name)) {
      conversion.ignored(where, value, 'has no effect: the agent manages the process and its log file');
    } else {
      rest[key] = value;
    }
  }
  conversion.set(path, nestIfSafe(rest));
  return tls;
}

function readTlsMode(value: unknown, path: string, earlier: TlsSetting, conversion: Conversion): TlsSetting {
  const mode = Object.entries(TLS_MODES).find(([name]) => name === value)?.[1];
  if (mode === undefined) {
    conversion.problem(path, `must be one of ${Object.keys(TLS_MODES).join(', ')}`);
    return earlier;
  }
  if (earlier.mode !== undefined && earlier.mode !== mode && earlier.path !== path)
    conversion.problem(path, `conflicts with spec.${earlier.path}; remove one of them`);
  return { path, mode };
}

// Nesting drops managed keys, so a configuration that has any stays flat for validation to report them.
function nestIfSafe(config: Loose): Loose {
  const nested = nestConfig(config);
  const complete = flattenConfig(nested).length === Object.keys(config).length;
  return complete ? nested : config;
}
