// Bundles scripts/installer.ts into the directory given as the argument. The image's MongoDB and PBM layers are rebuilt
// whenever the bundle changes, so it leaves out unused modules and comments.
import { build } from 'rolldown';

await build({
  input: { main: 'scripts/installer.ts' },
  platform: 'node',
  treeshake: { moduleSideEffects: (id) => id.includes('node_modules') },
  output: {
    dir: process.argv[2],
    format: 'esm',
    comments: false,
    entryFileNames: '[name].mjs',
    chunkFileNames: '[name]-[hash].mjs',
  },
});
