/** The version of all packages. */
export const version = '0.13.0'
