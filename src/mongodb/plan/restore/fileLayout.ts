import { nestConfig } from '../../../model/managedKeys.ts';
import { type Loose, mapAt, valueAt } from '../../../model/paths.ts';
import { LAYOUT_OPTIONS } from '../../../model/serverOptions.ts';

const KEY_OPTIONS = ['security.encryptionKeyFile', 'security.vault', 'security.kmip'];

/** Gives a clone's spec the options of its source without which mongod cannot open the files of a physical backup. */
export function withFileLayout(clone: Loose, source: unknown): Loose {
  const copy = (to: Loose, from: unknown): Loose => {
    const config = nestConfig(mapAt(from, 'additionalMongodConfig'));
    const options = [...Object.keys(LAYOUT_OPTIONS), ...KEY_OPTIONS]
      .map((key) => [key, valueAt(config, key.split('.'))] as const)
      .filter(([, value]) => value !== undefined);
    return options.length === 0
      ? to
      : { ...to, additionalMongodConfig: nestConfig(Object.fromEntries(options)) };
  };
  const components = ['shard', 'configSrv']
    .map((name) => [name, copy(mapAt(clone, name), mapAt(source, name))] as const)
    .filter(([, component]) => Object.keys(component).length > 0);
  return { ...copy(clone, source), ...Object.fromEntries(components) };
}
