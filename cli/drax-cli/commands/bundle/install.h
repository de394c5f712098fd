/* install.h: the command `bundle install`. */
#ifndef DRAX_CLI_BUNDLE_INSTALL_H
#define DRAX_CLI_BUNDLE_INSTALL_H

#include "cli/drax-cli/cli.h"

enum { INSTALL_CONFIG, INSTALL_SERVICE }; /* its flags */

int bundle_install_run(cli_t *cli);

#endif
