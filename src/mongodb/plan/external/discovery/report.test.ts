import { expect, test } from 'vitest';
import { effectiveSettings, OWN_PBM } from '../../../../../test/support/plan/effectiveSettings.ts';
import { GIB } from '../../../../base/units.ts';
import { validate } from '../../../../model/index.ts';
import type { ConfigMember, PeerFacts } from '../../../../protocol/facts.ts';
import { discoveryReport, forKubernetes } from './report.ts';
import type { DiscoveryInput, MemberDetails } from './types.ts';

const PARAMETERS = {
  tlsMode: 'disabled',
  clusterAuthMode: 'keyFile',
  authenticationMechanisms: ['SCRAM-SHA-256'],
  featureCompatibilityVersion: { version: '8.0' },
};

interface Case {
  readonly rows?: readonly Partial<ConfigMember>[];
  readonly details?: (index: number) => Partial<MemberDetails>;
  readonly input?: Partial<DiscoveryInput>;
  /** The index of a member that is down. */
  readonly down?: number;
  /** The index of a member that rejects the login. */
  readonly rejects?: number;
}

function report({
  rows = [{}, {}, {}],
  details,
  input,
  down,
  rejects,
}: Case): ReturnType<typeof discoveryReport> {
  const members = rows.map(
    (row, _id): ConfigMember => ({ _id, host: `old${_id}:27017`, votes: 1, priority: 1, ...row }),
  );
  const servers = members.map(({ host }, i) => ({
    host,
    kind: 'member' as const,
    setName: 'rs0',
    me: host,
    primary: i === 0,
    keyRejected: false,
    failure:
      i === down
        ? { cause: 'refused' as const, message: 'connection refused' }
        : i === rejects
          ? { cause: 'credentials' as const, message: 'wrong password' }
          : null,
    details: {
      config: { _id: 'rs0', version: 1, members },
      peers: members.map((row, j) => ({ host: row.host, healthy: j !== down }) as PeerFacts),
      options: new Map([['security.keyFile', '/etc/key']]),
      parameters: PARAMETERS,
      version: '8.0.23',
      enterprise: false,
      hasWriteConcern: false,
      dataBytes: GIB,
      settings: effectiveSettings(),
      users: [],
      ...details?.(i),
    },
  }));
  return discoveryReport({
    name: 'orders',
    namespace: 'default',
    watch: false,
    servers,
    expectedSet: undefined,
    hasKey: true,
    hasCertificate: false,
    uncertified: [],
    hosts: ['db1', 'db2', 'db3'].map((name) => ({ name, address: name, freeBytes: 50 * GIB })),
    ownerOf: () => undefined,
    ...input,
  });
}

const withParameters = (parameters: object): Case => ({
  details: () => ({ parameters: { ...PARAMETERS, ...parameters } }),
});

const withCertificateLacking = (...uncertified: string[]): Case => ({
  ...withParameters({ tlsMode: 'requireTLS' }),
  input: { hasCertificate: true, uncertified },
});

test.each<[string[], Case]>([
  [[], {}],
  [['VersionUnsupported'], { details: () => ({ version: '5.0.30' }) }],
  [['VersionsDiffer'], { details: (i) => (i === 2 ? { version: '7.0.34' } : {}) }],
  [[], withParameters({ clusterAuthMode: 'sendKeyFile' })],
  [
    [],
    {
      ...withParameters({ clusterAuthMode: 'x509', tlsMode: 'requireTLS' }),
      input: { hasKey: false, hasCertificate: true },
    },
  ],
  [
    ['ClusterAuthMode'],
    { details: (i) => (i === 2 ? { parameters: { ...PARAMETERS, clusterAuthMode: 'sendX509' } } : {}) },
  ],
  [[], { input: { hosts: null } }],
  [['MechanismUnsupported'], withParameters({ authenticationMechanisms: ['PLAIN'] })],
  [
    ['FcvChanging'],
    withParameters({ featureCompatibilityVersion: { version: '7.0', targetVersion: '8.0' } }),
  ],
  [['NoAuthentication'], { details: () => ({ options: new Map([['security.transitionToAuth', true]]) }) }],
  [['Horizons'], { rows: [{ horizons: { public: 'a:1' } }] }],
  [['LocalhostMembers'], { rows: [{ host: 'localhost:27017' }] }],
  [['DiskTooSmall'], { details: () => ({ dataBytes: 60 * GIB }) }],
  [['CertificateNames'], withCertificateLacking('db3')],
  [
    ['WrongReplicaSet'],
    {
      details: (i) =>
        i === 2 ? { config: { _id: 'rs0', version: 1, members: [], settings: { replicaSetId: 'b' } } } : {},
    },
  ],
  [['NoHosts'], { input: { hosts: [] } }],
  [['DocumentInvalid'], { input: { name: '7orders' } }],
])('the blockers are %j', (codes, given) => {
  const blockers = report(given).findings.filter(({ level }) => level === 'blocker');
  expect(blockers.map(({ code }) => code)).toEqual(codes);
});

test.each<[number, Partial<ConfigMember>[]]>([
  [3, [{}, {}, { arbiterOnly: true, priority: 0 }]],
  [3, [{}, {}, {}, { arbiterOnly: true, priority: 0 }]],
  [5, [{}, {}, {}, {}]],
  [4, [{}, {}, {}, { votes: 0, priority: 0 }]],
])('a valid document has %i members for %j', (members, rows) => {
  const { document, findings } = report({ rows });
  expect(document).toMatchObject({ spec: { members } });
  expect(findings.filter(({ level }) => level === 'blocker')).toEqual([]);
});

test.each<[string, Partial<ConfigMember>[]]>([
  ['warning', [{}, {}, {}]],
  ['warning', [{}, { votes: 0, priority: 0 }]],
  ['warning', [{}, { arbiterOnly: true, priority: 0 }, {}]],
  ['blocker', [{}, {}, { arbiterOnly: true, priority: 0 }]],
  ['blocker', [{}, {}, { hidden: true, priority: 0, secondaryDelaySecs: 3600 }]],
])('a second member that is down is a %s in %j', (level, rows) => {
  const { findings } = report({ rows, down: 1 });
  expect(findings.filter(({ code }) => code === 'MemberDown')).toMatchObject([{ level }]);
});

test('options that may be secret are named, and their values never shown', () => {
  const options = new Map<string, unknown>([
    ['security.ldap.bind.queryPassword', 'canary'],
    ['net.tls.certificateKeyFilePassword', 'canary'],
    ['setParameter.ldapQueryPassword', 'canary'],
    ['security.enableEncryption', true],
    ['storage.directoryPerDB', true],
  ]);
  const result = report({ details: () => ({ options, settings: null }) });
  expect(JSON.stringify(result)).not.toContain('canary');
  expect(result.document).toMatchObject({
    spec: { additionalMongodConfig: { 'storage.directoryPerDB': true } },
  });
  expect(result.findings.map(({ message }) => message)).toEqual([
    expect.stringContaining('the new members copy no oplog'),
    expect.stringContaining('comparing the clients'),
    expect.stringContaining('only the startup options could be read'),
    expect.stringContaining('security.ldap.bind.queryPassword is not carried over'),
    expect.stringContaining('setParameter.ldapQueryPassword is not carried over'),
    expect.stringContaining('unencrypted'),
  ]);
});

test('the values in effect are carried over or named', () => {
  const carried = {
    'replication.oplogSizeMB': 51_200,
    'storage.oplogMinRetentionHours': 72,
    'setParameter.transactionLifetimeLimitSeconds': 600,
  };
  const settings = effectiveSettings({
    options: { ...carried, 'setParameter.internalQueryMaxPushBytes': 1024 },
    cacheBytes: 8 * GIB,
    profilers: { shop: 'level 1' },
    localCollections: ['notes'],
    hasPreImages: true,
    pbm: OWN_PBM,
  });
  const other = { ...settings, options: { ...settings.options, 'setParameter.notablescan': true } };
  const { document, findings } = report({ details: (i) => ({ settings: i === 2 ? other : settings }) });
  expect(document).toMatchObject({ spec: { storage: { size: '52Gi' } } });
  expect(document).toHaveProperty('spec.additionalMongodConfig', carried);
  expect(Object.fromEntries(findings.map(({ code, message }) => [code, message]))).toMatchObject({
    OplogTooLarge: expect.stringContaining('50 GiB'),
    OptionNotCarried: expect.stringMatching(/internalQueryMaxPushBytes: 1024 .* memory limits/),
    CacheSmaller: expect.stringContaining('from 8 GiB to 256 MiB'),
    ProfilerNotCarried: expect.stringContaining('shop (level 1)'),
    LocalNotCopied: expect.stringContaining('local.notes'),
    PreImagesNotCopied: expect.any(String),
    ExistingPbm: expect.stringContaining('its oplog saving stop when the primary moves'),
    OptionDiffers: expect.stringContaining('setParameter.notablescan'),
  });
});

test('members stay on the hosts that the certificate names, if those are enough', () => {
  const { document, findings } = report({ ...withCertificateLacking('db3'), rows: [{}] });
  expect(document).toMatchObject({ spec: { placement: { hosts: ['db1', 'db2'] } } });
  expect(findings).toContainEqual(expect.objectContaining({ level: 'warning', code: 'CertificateNames' }));
});

test.each([
  [3600, 'warning', 'LoginDelayed'],
  [0, 'blocker', 'LoginFailed'],
])('a member with the delay %i that rejects the login is a %s', (secondaryDelaySecs, level, code) => {
  const rows = [{}, {}, { hidden: true, priority: 0, secondaryDelaySecs }];
  expect(report({ rows, rejects: 2, input: { watch: true } }).findings).toMatchObject([{ level, code }]);
});

test.each([
  [72 * 3_600_000, '1h'],
  [150_000, '2m'],
  [20_000, '0s'],
])('an oplog of %i ms gives the document the window %s', (oplogMillis, minOplogWindow) => {
  const { document, findings } = report({
    details: () => ({ oplogMillis, clients: [{ address: '192.0.2.1' }] }),
  });
  expect(document).toMatchObject({ spec: { adoption: { minOplogWindow } } });
  expect(findings.map(({ code }) => code)).not.toContain('DirectClients');
});

test('the custom resource is valid for the operator, and has the settings of the document', () => {
  const found = report({
    ...withParameters({ tlsMode: 'preferTLS', authenticationMechanisms: ['SCRAM-SHA-1', 'SCRAM-SHA-256'] }),
    rows: [{ priority: 5 }, {}, { arbiterOnly: true }],
    input: { hosts: null, hasCertificate: true },
  });
  const { problems, object } = validate(forKubernetes({ ...found, secrets: [] }).document, {
    target: 'kubernetes',
  });
  expect(problems).toEqual([]);
  expect(object?.spec).toMatchObject({
    replicaSetName: 'rs0',
    memberConfig: [{ priority: 5 }],
    security: { tls: { mode: 'preferTLS' }, authentication: { modes: ['SCRAM-SHA-256', 'SCRAM-SHA-1'] } },
  });
});

test('an unknown size is a warning', () => {
  const { findings } = report({ details: () => ({ dataBytes: 0, sizeUnknown: true }) });
  expect(findings).toContainEqual(expect.objectContaining({ code: 'SizeUnknown', level: 'warning' }));
});

const BACKUPS_ONLY = { backupsOnly: { storage: 's3' } };
const codesOf = ({ findings }: ReturnType<typeof report>): string[] => findings.map(({ code }) => code);

test('backups only: the document has one member and a policy, and no finding is about a takeover', () => {
  const settings = effectiveSettings({
    pbm: OWN_PBM,
    options: {
      'storage.wiredTiger.engineConfig.cacheSizeGB': 60,
      'storage.wiredTiger.collectionConfig.blockCompressor': 'zstd',
    },
  });
  const result = report({
    rows: [{ priority: 2 }, {}, { arbiterOnly: true }, { secondaryDelaySecs: 3600, votes: 0, priority: 0 }],
    details: () => ({ settings, parameters: { ...PARAMETERS, authenticationMechanisms: ['PLAIN'] } }),
    input: BACKUPS_ONLY,
  });
  expect(codesOf(result)).toEqual(['FullAccess', 'MemberMayBeRemoved', 'ArbiterStallsBackups']);
  expect(result.document?.['spec']).toEqual({
    type: 'ReplicaSet',
    version: '8.0',
    replicaSetName: 'rs0',
    members: 1,
    adoption: {
      seeds: ['old0:27017', 'old1:27017', 'old3:27017'],
      keyFileSecretRef: { name: 'orders-adopted-keyfile' },
      backupsOnly: true,
    },
    security: { tls: { mode: 'disabled' }, authentication: { modes: ['SCRAM-SHA-256'] } },
    backup: { storage: 's3', recoveryWindow: '14d', drill: { cron: '0 4 * * sun', timeLimit: 'auto' } },
    additionalMongodConfig: { 'storage.wiredTiger.collectionConfig.blockCompressor': 'zstd' },
  });
});

const ON_LOCALHOST = {
  rows: [{ host: 'localhost:27017' }],
  input: { hosts: [{ name: 'local', address: 'localhost', freeBytes: 50 * GIB }] },
};

test.each<[string[], Case]>([
  [['NoAuthentication'], withParameters({ clusterAuthMode: 'undefined' })],
  [['AnonymousClients'], { details: () => ({ options: new Map([['security.transitionToAuth', true]]) }) }],
  [['SingleVoter'], { ...ON_LOCALHOST, details: () => ({ peerAddress: '127.0.0.1' }) }],
  [['LocalhostMembers', 'SingleVoter'], { ...ON_LOCALHOST, details: () => ({ peerAddress: '172.17.0.1' }) }],
  [['OptionNotCarried'], { details: () => ({ options: new Map([['security.enableEncryption', true]]) }) }],
  [['CertificateNames'], withCertificateLacking('db2', 'db3')],
])('backups only: the further findings are %j', (codes, given) => {
  const found = codesOf(report({ ...given, input: { ...given.input, ...BACKUPS_ONLY } }));
  expect(found.filter((code) => !['FullAccess', 'MemberMayBeRemoved'].includes(code))).toEqual(codes);
});

test('a database that backs the set up keeps its policy in a new document, and its member is not counted', () => {
  const first = report({ input: BACKUPS_ONLY }).document;
  const own = {
    version: '8.0.23',
    storage: { size: '40Gi' },
    backup: { storage: 'nas', recoveryWindow: '30d' },
    deletionProtection: true,
  };
  const placement = { hosts: ['db3'] };
  const document = { ...first, spec: { ...(first?.['spec'] as object), ...own, placement } };
  const rows: Partial<ConfigMember>[] = [
    {},
    {},
    {},
    { host: 'db3:27017', hidden: true, votes: 0, priority: 0 },
  ];
  const existing = { document, members: ['db3:27017'] };
  const renewed = report({ rows, down: 3, input: { existing, backupsOnly: {}, hosts: [] } });
  expect(codesOf(renewed)).toEqual(['FullAccess', 'MemberMayBeRemoved']);
  expect(renewed.document).toEqual(document);
  const takeover = report({ rows, input: { existing } }).document;
  expect(takeover?.['spec']).toEqual({ ...(report({}).document?.['spec'] as object), ...own });
  expect(validate(takeover).problems).toEqual([]);
  expect(report({ rows: [{}], input: { existing } }).document?.['spec']).toMatchObject({ members: 3 });
});
