// SPDX-License-Identifier: Apache-2.0

// Package rabbitmqbroker runs RabbitMQ for tests, on loopback. tools/rabbitmq.sh installs it.
package rabbitmqbroker

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// Config describes a broker. The zero value has RabbitMQ's defaults: the virtual host "/"
// and the user guest, with the password guest.
type Config struct {
	// Conf holds further lines of rabbitmq.conf. The log level must stay at info or below.
	Conf []string
	// Plugins are the broker's plugins to enable. They must not listen on a port.
	Plugins []string
	// Definitions are imported at startup, in the format of rabbitmqctl export_definitions.
	// They replace the default user and virtual host.
	Definitions map[string]any

	node *node // nil outside a cluster
}

// Setup is a [daemon.Setup].
func (c Config) Setup(s *daemon.Server) error {
	erl, plugins, err := installation()
	if err != nil {
		return err
	}
	port, err := s.Port()
	if err != nil {
		return err
	}
	// A single broker uses this spare port as its epmd port, so that it never contacts an epmd that is already
	// running. A cluster node listens on the spare port for the other nodes.
	sparePort, err := s.Port()
	if err != nil {
		return err
	}
	if err := c.write(s.Dir, port); err != nil {
		return err
	}
	s.URL = fmt.Sprintf("amqp://127.0.0.1:%d", port)
	s.Command = func() *exec.Cmd {
		if c.node == nil {
			return command(erl, plugins, s.Dir, "rabbit@localhost", sparePort)
		}
		cmd := command(erl, plugins, s.Dir, c.node.name, c.node.epmdPort)
		listenForPeers(cmd, sparePort)
		return cmd
	}
	// Wait for this line. Until then, the broker accepts connections but does not notify consumers of a deleted queue.
	s.Ready = s.HasLogged("Server startup complete")
	return nil
}

func (c Config) write(dir string, port int) error {
	conf := append([]string{fmt.Sprintf("listeners.tcp.1 = 127.0.0.1:%d", port)}, c.Conf...)
	if c.Definitions != nil {
		path := filepath.Join(dir, "definitions.json")
		data, err := json.Marshal(c.Definitions)
		if err := errors.Join(err, os.WriteFile(path, data, 0o600)); err != nil {
			return err
		}
		conf = append(conf, "load_definitions = "+path)
	}
	return errors.Join(
		os.WriteFile(filepath.Join(dir, "rabbitmq.conf"), []byte(strings.Join(conf, "\n")+"\n"), 0o600),
		os.WriteFile(filepath.Join(dir, "enabled_plugins"), []byte("["+strings.Join(c.Plugins, ",")+"].\n"), 0o600))
}

// command runs the Erlang VM without the rabbitmq-server script, which would not pass on SIGKILL.
func command(erl, plugins, dir, name string, epmdPort int) *exec.Cmd {
	cmd := exec.Command(erl, "-noinput", "-boot", "start_sasl", "-s", "rabbit", "boot", "-eval", evalLoop,
		"-sname", name, // a node that already has a name does not look for epmd
		// Idle schedulers would spin, and take the processor from the test.
		"+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none",
		"-syslog", "logger", "[]", "-syslog", "syslog_error_logger", "false",
		"-kernel", "prevent_overlapping_partitions", "false")
	cmd.Dir = dir
	cmd.Env = []string{
		"PATH=" + filepath.Dir(erl) + string(os.PathListSeparator) + os.Getenv("PATH"),
		"HOME=" + dir, "LANG=C.UTF-8", "ERL_LIBS=" + plugins, "ERL_CRASH_DUMP_SECONDS=0",
		// epmd is turned off, because it would listen on all interfaces and outlive the broker. The flags go in
		// the environment, because the broker runs erl every minute to start epmd. The node listener is off too,
		// so these ports are never opened and rabbitmqctl cannot connect.
		"ERL_FLAGS=-start_epmd false -dist_listen false -erl_epmd_port 1", fmt.Sprint("ERL_EPMD_PORT=", epmdPort),
		"RABBITMQ_NODENAME=" + name, "RABBITMQ_LOGS=-", "RABBITMQ_LOG_BASE=" + dir,
		"RABBITMQ_HOME=" + filepath.Dir(plugins), "RABBITMQ_PLUGINS_DIR=" + plugins,
		"RABBITMQ_MNESIA_BASE=" + filepath.Join(dir, "data"),
		"RABBITMQ_CONFIG_FILE=" + filepath.Join(dir, "rabbitmq.conf"),
		// Setting these paths keeps the broker from reading the machine's own configuration files.
		"RABBITMQ_CONFIG_FILES=" + filepath.Join(dir, "conf.d"),
		"RABBITMQ_ADVANCED_CONFIG_FILE=" + filepath.Join(dir, "advanced.config"),
		"RABBITMQ_CONF_ENV_FILE=" + filepath.Join(dir, "rabbitmq-env.conf"),
		"RABBITMQ_ENABLED_PLUGINS_FILE=" + filepath.Join(dir, "enabled_plugins"),
	}
	return cmd
}

// installation returns the erl program and the directory of RabbitMQ's Erlang applications.
// Set LONGSHORE_RABBITMQ to the prefix of an installation to test another version.
func installation() (erl, plugins string, err error) {
	prefix := os.Getenv("LONGSHORE_RABBITMQ")
	if prefix == "" {
		if prefix, err = programtest.Install("rabbitmq.sh"); err != nil {
			return "", "", err
		}
	}
	for _, layout := range []string{"plugins", "lib/rabbitmq_server-*/plugins"} { // conda-forge, Debian
		if found, _ := filepath.Glob(filepath.Join(prefix, "lib/rabbitmq", layout)); len(found) > 0 {
			return filepath.Join(prefix, "bin", "erl"), found[0], nil
		}
	}
	return "", "", fmt.Errorf("RabbitMQ is not installed in %s; run make needs", prefix)
}
