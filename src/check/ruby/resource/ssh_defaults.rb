# What OpenSSH 8 to 10 uses for a keyword that is not set. :nothing is for those that then have no value at all.
# A keyword that is missing here has an unknown default, and no negated test passes on it. So leave out whatever differs
# between versions or builds, such as lists of algorithms and the paths of programs.
module Stead
  module SshDefaults
    SHARED = {
      'yes' => 'kbdinteractiveauthentication passwordauthentication pubkeyauthentication tcpkeepalive',
      'no' => 'gatewayports gssapiauthentication gssapikeyexchange hostbasedauthentication refuseconnection rhostsauthentication
        rhostsrsaauthentication rsaauthentication streamlocalbindunlink',
      'any' => 'addressfamily',
      'none' => 'channeltimeout',
      'INFO' => 'loglevel',
      'SHA256' => 'fingerprinthash',
      '2' => 'protocol',
      '22' => 'port',
      '0177' => 'streamlocalbindmask',
      '1024' => 'requiredrsasize',
      '0 0' => 'rekeylimit',
      :nothing => 'include logverbose match setenv'
    }.freeze

    SERVER = {
      'yes' => 'allowagentforwarding allowstreamlocalforwarding allowtcpforwarding compression debianbanner gssapicleanupcredentials
        gssapistrictacceptorcheck ignorerhosts kerberosorlocalpasswd kerberosticketcleanup permittty permituserrc printlastlog
        printmotd strictmodes x11uselocalhost',
      'no' => 'disableforwarding exposeauthinfo gssapistorecredentialsonrekey hostbasedusesnamefrompacketonly ignoreuserknownhosts
        kerberosauthentication kerberosgetafstoken permitemptypasswords permittunnel permituserenvironment usedns uselogin usepam
        x11forwarding',
      'any' => 'authenticationmethods permitlisten permitopen',
      'none' => 'authorizedkeyscommand authorizedkeyscommanduser authorizedprincipalscommand authorizedprincipalscommanduser
        authorizedprincipalsfile banner chrootdirectory forcecommand hostkeyagent persourcemaxstartups persourcepenaltyexemptlist
        pubkeyauthoptions revokedkeys trustedusercakeys unusedconnectiontimeout versionaddendum',
      'prohibit-password' => 'permitrootlogin',
      'sandbox' => 'useprivilegeseparation',
      'AUTH' => 'syslogfacility',
      '0' => 'clientaliveinterval',
      '3' => 'clientalivecountmax',
      '6' => 'maxauthtries',
      '10' => 'maxsessions x11displayoffset',
      '120' => 'logingracetime',
      '10:30:100' => 'maxstartups',
      '32:128' => 'persourcenetblocksize',
      '.ssh/authorized_keys .ssh/authorized_keys2' => 'authorizedkeysfile',
      %w[0.0.0.0 ::] => 'listenaddress',
      :nothing => 'acceptenv allowgroups allowusers denygroups denyusers hostcertificate rdomain subsystem'
    }.freeze

    CLIENT = {
      'yes' => 'canonicalizefallbacklocal',
      'no' => 'addkeystoagent batchmode canonicalizehostname clearallforwardings compression controlmaster controlpersist
        enablesshkeysign exitonforwardfailure forkafterauthentication forwardagent forwardx11 gssapidelegatecredentials
        gssapirenewalforcesrekey gssapitrustdns hashknownhosts identitiesonly nohostauthenticationforlocalhost permitlocalcommand
        proxyusefdpass stdinnull tunnel useroaming verifyhostkeydns visualhostkey',
      'ask' => 'stricthostkeychecking',
      'auto' => 'requesttty',
      'any' => 'permitremoteopen',
      'any:any' => 'tunneldevice',
      'default' => 'sessiontype',
      'none' => 'connecttimeout',
      'USER' => 'syslogfacility',
      '~' => 'escapechar',
      '1' => 'canonicalizemaxdots connectionattempts',
      '3' => 'numberofpasswordprompts serveralivecountmax',
      '1200' => 'forwardx11timeout',
      :nothing => 'bindaddress bindinterface certificatefile controlpath dynamicforward host hostkeyalias ignoreunknown
        knownhostscommand localcommand localforward pkcs11provider proxycommand proxyjump remotecommand remoteforward
        revokedhostkeys sendenv tag'
    }.freeze

    def self.server() = @server ||= by_keyword(SERVER)
    def self.client() = @client ||= by_keyword(CLIENT)

    def self.by_keyword(table)
      (SHARED.to_a + table.to_a).flat_map { |value, words| words.split(' ').map { |word| [word, value] } }.to_h
    end
  end
end
