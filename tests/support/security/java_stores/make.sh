#!/bin/sh
# Makes the stores in this folder with keytool, in the steps of Kafka's guide. Their keys protect nothing.
set -e
cd "$(dirname "$0")"
rm -f ./*.jks ./*.p12 ./*.jceks ./*.crt
tool() { keytool -J-XX:TieredStopAtLevel=1 -noprompt "$@" 2>/dev/null; }
export LC_ALL=C.UTF-8
jks="-storetype JKS -storepass störe-secret -keypass key-secret"
long="-startdate 2020/01/01 -validity 36500"

tool -genkeypair -keystore ca.jks $jks -alias ca -keyalg EC -dname CN=ca -ext bc:c $long
tool -exportcert -keystore ca.jks $jks -alias ca -rfc -file ca.crt
signed() { # store, alias, key algorithm, options for the certificate
    store=$1 name=$2 algorithm=$3; shift 3
    tool -genkeypair -keystore "$store" $jks -alias "$name" -keyalg "$algorithm" -dname "CN=$name"
    tool -certreq -keystore "$store" $jks -alias "$name" |
        tool -gencert -keystore ca.jks $jks -alias ca -ext SAN=IP:127.0.0.1 "$@" |
        tool -importcert -keystore "$store" $jks -alias "$name"
}
tool -importcert -keystore trust.jks $jks -alias CARoot -file ca.crt
cp trust.jks node.jks
signed node.jks node RSA $long
cp trust.jks several.jks
signed several.jks expired EC -startdate 2020/01/01 -validity 1
signed several.jks server EC $long -ext EKU=serverAuth
signed several.jks client EC $long -ext EKU=clientAuth
signed several.jks server-rsa RSA $long -ext EKU=serverAuth

convert() { # from, to, type, the keys' new password
    for name in $(tool -list -keystore "$1" -storepass störe-secret | sed -n 's/,.*Entry,.*//p'); do
        tool -importkeystore -srckeystore "$1" -srcstorepass störe-secret -srcalias "$name" -srckeypass key-secret \
            -destkeystore "$2" -deststoretype "$3" -deststorepass store-secret -destkeypass "$4"
    done
}
convert node.jks node.p12 PKCS12 store-secret
convert node.jks node.jceks JCEKS key-secret
convert several.jks several.p12 PKCS12 store-secret
tool -importcert -keystore trust.p12 -storetype PKCS12 -storepass store-secret -alias CARoot -file ca.crt
cp node.p12 node-and-ca.p12
tool -importcert -keystore node-and-ca.p12 -storepass store-secret -alias CARoot -file ca.crt
tool -J-Dkeystore.pkcs12.certProtectionAlgorithm=NONE -importcert -keystore open-trust.p12 -storetype PKCS12 \
    -storepass store-secret -alias CARoot -file ca.crt
tool -J-Dkeystore.pkcs12.legacy -importkeystore -srckeystore node.p12 -srcstorepass store-secret \
    -destkeystore java-8.p12 -deststorepass store-secret
tool -genkeypair -keystore dsa.jks $jks -alias dsa -keyalg DSA -dname CN=dsa $long
cp trust.jks empty.jks
tool -delete -keystore empty.jks $jks -alias CARoot
openssl pkcs12 -in node.p12 -passin pass:store-secret -nocerts -nodes |
    openssl pkcs8 -topk8 -provider legacy -provider default -v1 PBE-MD5-DES -passout pass:key-secret > des.pem
openssl pkcs12 -in node.p12 -passin pass:store-secret -nokeys -clcerts >> des.pem

# keytool gives a key in a PKCS12 store the store's password. Java's library does not.
cat > Two.java <<'END'
import java.io.*;
import java.security.*;
class Two { public static void main(String[] none) throws Exception {
    char[] password = "store-secret".toCharArray();
    KeyStore store = KeyStore.getInstance(new File("node.p12"), password);
    store.setKeyEntry("node", store.getKey("node", password), "key-secret".toCharArray(), store.getCertificateChain("node"));
    try (var out = new FileOutputStream("two-passwords.p12")) { store.store(out, password); }
} }
END
java Two.java
rm Two.java ca.jks
