/** The remedy for every failure that a bundler can cause. It stands alone in this file, because the build reads it too. */
export const outsideOfBundle =
  "keep conclave outside the bundle (esbuild: --external:conclave; Nitro: traceDeps: ['conclave*']; Next.js: serverExternalPackages)"
