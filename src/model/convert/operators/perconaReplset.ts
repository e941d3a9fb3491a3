/** Converts one replica set, or the routers, of a PerconaServerMongoDB. */
import { specSizeProblem } from '../../input/limits.ts';
import { parseDocuments } from '../../input/yaml.ts';
import { MAX_MEMBERS, MAX_ROUTERS } from '../../kinds/mongodb.ts';
import { NO_ARBITERS } from '../../kinds/mongodbRules.ts';
import { type Loose, textAt, withoutNulls } from '../../schema/paths.ts';
import { type Member, memberConfigOf, optionsOf, resourcesOf, storageOf, withValidVotes } from './common.ts';
import type { Field } from './field.ts';

export interface Group {
  readonly size: Field;
  readonly members: readonly Member[];
  readonly pods: readonly string[];
  readonly port: Field | undefined;
  readonly component: Loose;
}

const DEFAULT_PRIORITY = 2;

/** Fields of `storage` that are mongod options of the same name. */
const STORAGE_OPTIONS = [
  'storage.directoryPerDB',
  'storage.syncPeriodSecs',
  'storage.wiredTiger.engineConfig.directoryForIndexes',
  'storage.wiredTiger.engineConfig.journalCompressor',
  'storage.wiredTiger.collectionConfig.blockCompressor',
  'storage.wiredTiger.indexConfig.prefixCompression',
];

export function replsetOf(cluster: string, replset: Field): Group {
  refuseUnsupported(replset);
  const size = replset.at('size');
  const prefix = `${cluster}-${textAt(replset.value, 'name') ?? 'cfg'}`;
  const podsOf = (infix: string, length: number, settings: Member) =>
    Array.from({ length }, (_, i) => ({ name: `${prefix}${infix}-${i}`, settings }));
  const pods = [
    ...podsOf('', size.count(1, MAX_MEMBERS), {}),
    ...podsOf('-hidden', extraMembers(replset.at('hidden')), { hidden: true, priority: 0 }),
    ...podsOf('-nv', extraMembers(replset.at('nonvoting')), { votes: 0, priority: 0 }),
  ];
  const overrides = replset.at('replsetOverrides');
  const ranked = pods.some(({ name }) => overrides.key(name).at('priority').isSet);
  const wanted = pods.map(({ name, settings }): Member => {
    const priority = overrides.key(name).at('priority');
    return {
      priority: ranked && !priority.isSet ? DEFAULT_PRIORITY : priority,
      tags: overrides.key(name).at('tags'),
      ...settings,
    };
  });
  const members = withValidVotes(wanted, size);
  const {
    'net.port': port,
    'security.enableEncryption': encryption,
    ...options
  } = configurationOf(replset, STORAGE_OPTIONS);
  if (encryption === undefined)
    replset
      .at('configuration')
      .refuse(
        'the operator encrypts data at rest by default, but Belay does not manage encryption keys; encrypt the hosts’ volumes, and add "security: {enableEncryption: false}" to this text',
      );
  else if (encryption.isTrue())
    encryption.refuse(
      'Belay does not manage encryption keys; encrypt the hosts’ volumes and set this to false',
    );
  return {
    size: size.derive(members.length),
    members,
    pods: pods.map(({ name }) => name),
    port,
    component: {
      memberConfig: memberConfigOf(members),
      additionalMongodConfig: options,
      resources: resourcesOf(replset.at('resources')),
      storage: storageOf(replset.at('volumeSpec.persistentVolumeClaim')),
    },
  };
}

export function routersOf(mongos: Field): Group {
  const size = mongos.at('size');
  const { 'net.port': port, ...options } = configurationOf(mongos, ['setParameter.cursorTimeoutMillis']);
  const members = Array.from({ length: size.count(1, MAX_ROUTERS) }, () => ({}));
  const component = {
    additionalMongodConfig: options,
    resources: resourcesOf(mongos.at('resources'), 'mongos'),
  };
  return { size, members, pods: [], port, component };
}

function refuseUnsupported(replset: Field): void {
  const [arbiter, external, engine] = [
    replset.at('arbiter'),
    replset.at('externalNodes'),
    replset.at('storage.engine'),
  ];
  if (arbiter.at('enabled').isTrue()) arbiter.refuse(NO_ARBITERS);
  else arbiter.ignore('it is disabled');
  if (external.items().length > 0)
    external.refuse('Belay manages every member of a replica set; remove this field and raise size');
  if (engine.isSet && !engine.accept('wiredTiger')) engine.refuse('only wiredTiger is supported');
}

function extraMembers(section: Field): number {
  if (!section.at('enabled').isTrue()) {
    section.ignore('it is disabled');
    return 0;
  }
  for (const key of ['configuration', 'resources', 'volumeSpec'])
    section.at(key).ignore('all members of a replica set have the same options, resources and volume size');
  return section.at('size').count(0, MAX_MEMBERS);
}

/** The `configuration` text, overridden by the fields that the operator passes on the command line. */
function configurationOf(owner: Field, fields: readonly string[]): Record<string, Field> {
  const text = owner.at('configuration');
  const { documents, problems } = parseDocuments(text.text() ?? '', text.path);
  const config = withoutNulls(documents[0]?.value);
  const tooLarge = specSizeProblem({ spec: config });
  if (problems.length > 0 || documents.length > 1)
    text.refuse(
      `must be one YAML map of mongod options; check its line ${problems[0]?.position.line ?? documents[1]?.locate('').line}`,
    );
  if (tooLarge !== undefined) text.refuse(tooLarge.message);
  const options = tooLarge === undefined ? optionsOf(text.derive(config)) : {};
  for (const key of fields) {
    const field = owner.at(key);
    if (!field.isSet) continue;
    if (options[key]?.value !== field.value) options[key]?.ignore(`${field.path} applies`);
    options[key] = field;
  }
  return options;
}
