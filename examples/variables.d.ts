// Lets the examples write `process.env.ENSEMBLE`, as most projects do, under this repository's stricter settings.
declare namespace NodeJS {
  interface ProcessEnv {
    ENSEMBLE?: string | undefined
    SECRET?: string | undefined
  }
}
