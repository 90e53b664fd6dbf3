export default {
  output: 'standalone',
  // A bundle would lose the file of the peer's thread, and the native part of LevelDB.
  serverExternalPackages: ['conclave'],
  // The standalone folder gets only the files that Next.js can trace.
  outputFileTracingIncludes: {
    '/**': ['./node_modules/conclave/dist/*.cjs', './node_modules/classic-level/prebuilds/**'],
  },
}
