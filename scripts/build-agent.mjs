// Bundles the container agent with its dependencies into the directory given as the argument.
import { build } from 'rolldown';

await build({
  input: {
    main: 'src/cli/features/daemons/containerAgent.ts',
    fileWorker: 'src/backup/storage/fileWorker.ts',
    copyFiles: 'src/agent/features/backup/snapshots/copyFiles.ts',
    unlockGuard: 'src/agent/features/backup/snapshots/unlockGuard.ts',
  },
  platform: 'node',
  // Optional dependencies of the driver, ws and ssh2, which they load inside try blocks.
  external:
    /^(kerberos|snappy|socks|gcp-metadata|mongodb-client-encryption|@mongodb-js\/zstd|@aws-sdk\/credential-providers|bufferutil|utf-8-validate|cpu-features|.*\/sshcrypto\.node)$/,
  output: {
    dir: process.argv[2],
    format: 'esm',
    keepNames: true,
    strictExecutionOrder: true,
    entryFileNames: '[name].mjs',
    chunkFileNames: '[name]-[hash].mjs',
  },
});
