/** The version of all packages. */
export const version = '0.3.0'
