// Builds the web console into the directory given as the argument.
import { resolve } from 'node:path';
import { build } from 'vite';

process.env.NODE_ENV = 'production';
await build({
  root: 'src/web',
  configFile: false,
  logLevel: 'error',
  build: {
    outDir: resolve(process.argv[2]),
    reportCompressedSize: false,
    license: { fileName: 'licenses.md' },
  },
});
